package client

import (
	"errors"
	"syscall"

	"github.com/hashicorp/go-hclog"
)

// stateOptions says how to open a data directory.
type stateOptions struct {
	NewIdentity bool // give the node a new ID; see previousIdentity
	Dev         bool // don't wait for the disk
	Log         hclog.Logger
}

// openedState is a locked data directory and its contents.
type openedState struct {
	dir      *dataDir
	nodeID   string
	previous []previousIdentity
	saved    *savedState
	saver    *saver

	options stateOptions
}

// openState locks and loads a data directory. The caller must run the saver, and close the directory after that.
func openState(path string, options stateOptions) (openedState, error) {
	dir, err := openDataDir(path)
	if err != nil {
		return openedState{}, err
	}
	o := openedState{dir: dir, options: options}
	if err := o.load(dir); err != nil {
		_ = dir.close()
		return openedState{}, err
	}
	return o, nil
}

// load determines the node's ID, loads state.db and creates the saver. If state.db is corrupt, it is moved aside
// and replaced with a new file, and instances are recovered from their container labels. A full disk does not prevent
// the client from starting.
func (o *openedState) load(dir *dataDir) error {
	identity := dir.nodeID
	if o.options.NewIdentity {
		identity = dir.replaceIdentity
	}
	id, err := identity()
	if err != nil {
		return err
	}
	if o.previous, err = dir.previousIdentities(); err != nil {
		return err
	}
	st, saved, err := openStore(dir.statePath())
	if errors.Is(err, errCorrupt) {
		o.options.Log.Error("state.db is corrupt and was renamed to state.db.damaged; rebuilding client state", "error", err)
		if err := dir.setStateAside("damaged"); err != nil {
			return err
		}
		st, saved, err = openStore(dir.statePath())
	}
	if isDiskFull(err) {
		saved, err = &savedState{}, nil // the saver will create the file once disk space is available
	}
	if err != nil {
		return err
	}
	if id, err = resolveNodeID(dir, id, saved.Node); err != nil {
		if st != nil {
			err = errors.Join(err, st.Close())
		}
		return err
	}
	o.nodeID, o.saved = id, saved
	options := o.options // The saver must not keep the loaded state in memory.
	o.saver = newSaver(options.Log, func(damaged bool) (store, error) { return options.createStore(dir, id, damaged) })
	if st != nil {
		o.saver.st = options.ownStore(st, id)
	}
	return nil
}

// createStore opens state.db while the client is running. If the current file is corrupt, it is renamed first.
func (o stateOptions) createStore(dir *dataDir, nodeID string, damaged bool) (store, error) {
	if damaged {
		if err := dir.setStateAside("damaged"); err != nil {
			return nil, err
		}
	}
	st, _, err := openStore(dir.statePath())
	if err != nil {
		return nil, err
	}
	return o.ownStore(st, nodeID), nil
}

func (o stateOptions) ownStore(st *boltStore, nodeID string) *boltStore {
	st.node = nodeID
	st.db.NoSync = o.Dev // In dev mode, the state doesn't need to survive a crash.
	return st
}

// isDiskFull reports whether err means that there is no space left.
func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
