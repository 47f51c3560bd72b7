// Package state owns the client's data directory: its lock, the node's identity, and state.db.
package state

import (
	"errors"
	"syscall"

	"github.com/hashicorp/go-hclog"
)

// Options says how to open a data directory.
type Options struct {
	NewIdentity bool // give the node a new ID; see PreviousIdentity
	Dev         bool // don't wait for the disk
	Log         hclog.Logger
}

// Opened is a locked data directory and its contents.
type Opened struct {
	Dir      *Dir
	NodeID   string
	Previous []PreviousIdentity
	Saved    *Saved
	Saver    *Saver

	options Options
}

// Open locks and loads a data directory. The caller must run the saver, and close the directory after that.
func Open(path string, options Options) (Opened, error) {
	dir, err := openDataDir(path)
	if err != nil {
		return Opened{}, err
	}
	if err := dir.closeToOthers(); err != nil {
		options.Log.Warn("other accounts on this machine may be able to reach the volumes", "error", err)
	}
	o := Opened{Dir: dir, options: options}
	if err := o.load(dir); err != nil {
		_ = dir.Close()
		return Opened{}, err
	}
	return o, nil
}

// load determines the node's ID, loads state.db and creates the saver. If state.db is corrupt, it is moved aside
// and replaced with a new file, and instances are recovered from their container labels. A full disk does not prevent
// the client from starting.
func (o *Opened) load(dir *Dir) error {
	identity := dir.nodeID
	if o.options.NewIdentity {
		identity = dir.replaceIdentity
	}
	id, err := identity()
	if err != nil {
		return err
	}
	o.Previous, err = dir.PreviousIdentities()
	if err != nil {
		return err
	}
	st, saved, err := OpenStore(dir.statePath())
	if errors.Is(err, ErrCorrupt) {
		o.options.Log.Error("state.db is corrupt and was renamed to state.db.damaged; rebuilding client state",
			"error", err)
		if err := dir.setStateAside("damaged"); err != nil {
			return err
		}
		st, saved, err = OpenStore(dir.statePath())
	}
	if IsDiskFull(err) {
		saved, err = &Saved{}, nil // the saver will create the file once disk space is available
	}
	if err != nil {
		return err
	}
	id, err = resolveNodeID(dir, id, saved.Node)
	if err != nil {
		if st != nil {
			err = errors.Join(err, st.Close())
		}
		return err
	}
	o.NodeID, o.Saved = id, saved
	options := o.options // The saver must not keep the loaded state in memory.
	o.Saver = newSaver(options.Log, func(damaged bool) (Store, error) { return options.createStore(dir, id, damaged) })
	if st != nil {
		o.Saver.st = options.configureStore(st, id)
	}
	return nil
}

// createStore opens state.db while the client is running. If the current file is corrupt, it is renamed first.
func (o Options) createStore(dir *Dir, nodeID string, damaged bool) (Store, error) {
	if damaged {
		if err := dir.setStateAside("damaged"); err != nil {
			return nil, err
		}
	}
	st, _, err := OpenStore(dir.statePath())
	if err != nil {
		return nil, err
	}
	return o.configureStore(st, nodeID), nil
}

func (o Options) configureStore(st *BoltStore, nodeID string) *BoltStore {
	st.node = nodeID
	st.db.NoSync = o.Dev // In dev mode, the state doesn't need to survive a crash.
	return st
}

// IsDiskFull reports whether err means that there is no space left.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
