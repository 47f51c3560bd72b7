package volumebackup

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/model"
)

func (f *follower) connect(ctx context.Context, to store, from *source) (err error) {
	var slots []string
	for _, address := range f.service.addresses() {
		slots = append(slots, to.slotFor(address))
	}
	switch {
	case from.row.ID == 0 || !f.service.dispatcher.Reaches(f.service.replica.Snapshot().Node(from.NodeID)):
		return errNotRunning
	case f.database != nil && slices.Equal(slots, f.slots):
		return f.prepareAgain(ctx)
	}
	f.disconnect()
	f.slots = slots
	f.checkDue = time.Now().Add(logPatience)
	f.database, err = walarchive.Connect(ctx, walarchive.Config{Instance: f.service.instance(from.row),
		Locate: locator(f.service.replica.Snapshot(), from), Slot: to.slotFor(to.to), AllSlots: slots,
		Accepted: func(ctx context.Context) error {
			if err := to.leads(ctx); err != nil {
				return err
			}
			f.step(backupstate.SlotAccepted{})
			return f.save()
		}})
	if err == nil {
		f.step(backupstate.DatabaseAnswered{System: f.database.System})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == walarchive.ErrNotPostgreSQL && f.log.Slot { // It has answered before, so it is probably crashing.
		return fmt.Errorf("PostgreSQL does not answer: see 'cube task logs %s'", from.job.Name)
	}
	return err
}

// prepareAgain checks the database's settings and its slot if that is due or requested. It ignores all errors except
// refusals: the check needs a second connection, and the copying must continue if the database has none to spare.
func (f *follower) prepareAgain(ctx context.Context) error {
	asked := f.checkAsked.Swap(false)
	if !asked && time.Now().Before(f.checkDue) {
		return nil
	}
	f.checkDue = time.Now().Add(logPatience)
	if err := f.database.Prepare(ctx); walarchive.IsRefusal(err) {
		return err
	}
	return nil
}

func (s *Service) instance(row model.AllocationRow) walarchive.Instance {
	return InstanceOf(s.dispatcher, row)
}

// InstanceOf returns the way to the database that an allocation runs.
func InstanceOf(d *dispatcher.Service, row model.AllocationRow) walarchive.Instance {
	return func(ctx context.Context, r api.ExecRequest) (io.ReadWriteCloser, error) {
		worker, err := d.WorkerOf(row.Node)
		if err != nil {
			return nil, err
		}
		return worker.Exec(ctx, row.ID, r)
	}
}

// locator returns the function that walarchive.Connect needs.
func locator(state *fsm.Snapshot, from *source) func(string) string {
	task := from.task
	if j := state.JobVersion(from.row.Job, from.row.Version); j != nil {
		task = j.Task(from.row.Task)
	}
	return Locator(task.ForSlot(from.slot), state.Node(from.NodeID), from.Volume)
}

// Locator returns walarchive.Config.Locate for a slot's task on a node, which may be nil.
func Locator(task *api.Task, n *api.Node, volume string) func(string) string {
	return func(directory string) (inVolume string) {
		directory = path.Clean(directory) + "/"
		longest := 0 // the length of the deepest mount that contains the directory
		for _, r := range task.Volumes {
			mount, part := path.Clean(r.Destination)+"/", r.MountedPath()
			if api.TraitsOf(task.Driver).HostFiles && n != nil && n.Volume(r.Source) != nil {
				mount, part = n.Volume(r.Source).Path+"/", ""
			}
			rest, inside := strings.CutPrefix(directory, mount)
			deepest := inside && len(mount) > longest
			belowDirectory := !inside && strings.HasPrefix(mount, directory)
			switch {
			case deepest && r.Source == volume:
				inVolume, longest = path.Join(".", part, rest), len(mount)
			case deepest:
				inVolume, longest = "", len(mount)
			case belowDirectory && !r.Reads() && r.Seed == nil:
				return ""
			}
		}
		return inVolume
	}
}

// disconnectOnError closes the connection after an error of the database.
func (f *follower) disconnectOnError(err error) error {
	if err == nil {
		return nil
	}
	f.disconnect()
	return public{err}
}

func (f *follower) disconnect() {
	if f.database != nil {
		f.database.Close()
		f.database = nil
	}
}
