// Package security groups the subsystems that decide who a caller is and what they may do, and that keep secrets.
// Machines prove who they are in group machines instead. Start reading at package access.
//
// It may import the groups from core to network.
package security
