package client

import (
	"errors"
	"syscall"
)

// openState determines the node's ID, loads state.db and creates the saver. If state.db is corrupt, it is moved aside
// and replaced with a new file, and instances are recovered from their container labels. A full disk does not prevent
// the client from starting.
func (c *Client) openState(dir *dataDir) error {
	identity := dir.nodeID
	if c.cfg.NewIdentity {
		identity = dir.replaceIdentity
	}
	id, err := identity()
	if err != nil {
		return err
	}
	if c.previous, err = dir.previousIdentities(); err != nil {
		return err
	}
	st, saved, err := openStore(dir.statePath())
	if errors.Is(err, errCorrupt) {
		c.log.Error("state.db is corrupt and was renamed to state.db.damaged; rebuilding client state", "error", err)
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
	c.id, c.saved = id, saved
	c.save = newSaver(c.log, func(damaged bool) (store, error) { return c.createStore(dir, damaged) })
	if st != nil {
		c.save.st = c.ownStore(st)
	}
	return nil
}

// createStore opens state.db while the client is running. If the current file is corrupt, it is renamed first.
func (c *Client) createStore(dir *dataDir, damaged bool) (store, error) {
	if damaged {
		if err := dir.setStateAside("damaged"); err != nil {
			return nil, err
		}
	}
	st, _, err := openStore(dir.statePath())
	if err != nil {
		return nil, err
	}
	return c.ownStore(st), nil
}

func (c *Client) ownStore(st *boltStore) *boltStore {
	st.node = c.id
	st.db.NoSync = c.cfg.Dev // In dev mode, the state doesn't need to survive a crash.
	return st
}

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
