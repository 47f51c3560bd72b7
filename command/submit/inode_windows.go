package submit

import "io/fs"

// sharedInode finds no hard links on Windows, so each name becomes a file of its own.
func sharedInode(fs.FileInfo) (inode [2]uint64, linked bool) { return inode, false }
