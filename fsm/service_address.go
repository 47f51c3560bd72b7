package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"cube/api"
	"cube/fsm/rowtree"
)

const (
	// Without stable_address, up to manySlots slots of a task get an address while the namespace has many left. After
	// that, only fewSlots do. Large tasks therefore can't take the addresses that a small replica set needs.
	manySlots, fewSlots = 100, 7

	// A namespace gets addresses of each kind until it uses this percentage of its share.
	requiredPercent  = 100
	fewSlotsPercent  = 60
	manySlotsPercent = 30
	// maxAddresses bounds the table, however large the range is.
	maxAddresses = 1 << 20
	// addressRetention is how long a freed address is certain to stay in its namespace.
	addressRetention = 30 * 24 * time.Hour
)

// addressRow assigns an address to a task or a slot. Programs cache addresses, so the row stays when its target is
// gone. The same target then gets the address back, and others only get it when addresses run short.
type addressRow struct {
	ServiceTarget
	Offset  uint32 // from the start of api.Network.Services
	FreedAt int64  // in Unix nanoseconds; 0 while the target exists
}

// addressUsage counts the rows of a namespace.
type addressUsage struct {
	namespace   api.Root
	live, freed int
}

type addressTables struct {
	byOffset rowtree.Tree[addressRow]
	byTarget rowtree.Tree[addressRow] // a job's live rows come before its freed ones
	freed    rowtree.Tree[addressRow] // by namespace, oldest first
	usage    rowtree.Tree[addressUsage]
}

func newAddressTables() addressTables {
	return addressTables{
		byOffset: rowtree.New(func(a, b *addressRow) bool { return a.Offset < b.Offset }),
		byTarget: rowtree.New(func(a, b *addressRow) bool {
			if a.Job != b.Job {
				return a.Job < b.Job
			}
			// min(FreedAt, 1) is 0 for a live row and 1 for a freed one. The time itself is not part of the key.
			return cmp.Or(cmp.Compare(min(a.FreedAt, 1), min(b.FreedAt, 1)), cmp.Compare(a.Task, b.Task),
				cmp.Compare(a.Slot, b.Slot)) < 0
		}),
		freed: rowtree.New(func(a, b *addressRow) bool {
			return cmp.Or(cmp.Compare(api.RootNamespaceOf(a.Job), api.RootNamespaceOf(b.Job)),
				cmp.Compare(a.FreedAt, b.FreedAt), cmp.Compare(a.Offset, b.Offset)) < 0
		}),
		usage: rowtree.New(func(a, b *addressUsage) bool { return a.namespace < b.namespace }),
	}
}

func (t *addressTables) copy() addressTables {
	return addressTables{t.byOffset.Copy(), t.byTarget.Copy(), t.freed.Copy(), t.usage.Copy()}
}

// put stores a row in place of the one that has its offset.
func (t *addressTables) put(row addressRow) {
	t.delete(row.Offset)
	t.byOffset.Set(row)
	t.byTarget.Set(row)
	if row.FreedAt != 0 {
		t.freed.Set(row)
	}
	t.count(row, 1)
}

func (t *addressTables) delete(offset uint32) {
	if row, ok := t.byOffset.Delete(addressRow{Offset: offset}); ok {
		t.byTarget.Delete(row)
		t.freed.Delete(row)
		t.count(row, -1)
	}
}

func (t *addressTables) count(row addressRow, by int) {
	u := t.usageOf(api.RootNamespaceOf(row.Job))
	if row.FreedAt == 0 {
		u.live += by
	} else {
		u.freed += by
	}
	t.usage.Set(u)
	if u.live+u.freed == 0 {
		t.usage.Delete(u)
	}
}

func (t *addressTables) usageOf(namespace api.Root) addressUsage {
	u, _ := t.usage.Get(addressUsage{namespace: namespace})
	u.namespace = namespace
	return u
}

// find returns a target's row, whether it is live or freed.
func (t *addressTables) find(target ServiceTarget) (addressRow, bool) {
	if row, ok := t.byTarget.Get(addressRow{ServiceTarget: target}); ok {
		return row, true
	}
	return t.byTarget.Get(addressRow{ServiceTarget: target, FreedAt: 1})
}

// next returns the first slot of a task that has no live row, or AllSlots if the task itself has none. Slots get their
// addresses in order, so no later slot has one either.
func (t *addressTables) next(job, task string) int {
	slot := AllSlots
	t.byTarget.Descend(addressRow{ServiceTarget: ServiceTarget{job, task, api.MaxTaskInstances}},
		func(row addressRow) bool {
			if row.Job == job && row.Task == task {
				slot = row.Slot + 1
			}
			return false
		})
	return slot
}

func (t *addressTables) liveRows(job string) iter.Seq[addressRow] {
	return func(yield func(addressRow) bool) {
		t.byTarget.Ascend(addressRow{ServiceTarget: ServiceTarget{Job: job}}, func(row addressRow) bool {
			return row.Job == job && row.FreedAt == 0 && yield(row)
		})
	}
}

func (t *addressTables) oldestFreed(namespace api.Root) (oldest addressRow, ok bool) {
	first := addressRow{ServiceTarget: ServiceTarget{Job: namespace.Qualify("any")}}
	t.freed.Ascend(first, func(row addressRow) bool {
		oldest, ok = row, api.RootNamespaceOf(row.Job) == namespace
		return false
	})
	return oldest, ok
}

// poolSize returns the number of offsets, which is a power of two.
func poolSize(n api.Network) uint32 { return min(api.PrefixSize(n.Services()), maxAddresses) }

// unusedAddresses counts the addresses without a row. It leaves out those that end in 0 or 255, like joinNetwork.
func (t *tables) unusedAddresses() int {
	return int(poolSize(t.network))/256*254 - t.addresses.byOffset.Len()
}

// addressShare returns how many rows a namespace may have: half of what the other namespaces have left. The result is
// never less than the number of rows that it already has.
func addressShare(u addressUsage, unused int) int {
	return max(u.live+u.freed, (u.live+u.freed+unused)/2)
}

// addressedSlots returns how many slots of a task must have an address, and how many may. Both are AllSlots if the task
// is no service. The job may be nil.
func addressedSlots(j *api.Job, task string) (required, wanted int) {
	if j == nil || j.Launches() {
		return AllSlots, AllSlots
	}
	t := j.Task(task)
	switch {
	case t == nil || len(t.Ports) == 0:
		return AllSlots, AllSlots
	case t.StableAddress:
		most := max(t.Count, j.CountOf(t))
		return most, most
	default:
		return 0, min(j.Slots(t), manySlots)
	}
}

// CheckAddresses verifies that the jobs get the addresses that they must have if they are submitted together. For a
// periodic or parameterized job, it checks that there are enough for a run.
func (t *tables) CheckAddresses(jobs ...*api.Job) error {
	kept := make([]*api.Job, len(jobs))
	for i, j := range jobs {
		kept[i] = j.KeepCounts(t.currentJob(j.Name))
	}
	return t.checkAddresses(kept...)
}

// checkAddresses is like CheckAddresses, but takes the counts of autoscaled tasks as they are.
func (t *tables) checkAddresses(jobs ...*api.Job) error {
	total, needed := 0, map[api.Root]int{}
	for _, j := range jobs {
		n := t.missingAddresses(j)
		needed[j.RootNamespace()] += n
		total += n
	}
	for _, j := range jobs {
		u, n := t.addresses.usageOf(j.RootNamespace()), needed[j.RootNamespace()]
		if left := addressShare(u, t.unusedAddresses()-(total-n)) - u.live; n > left {
			return api.Errorf(api.CodeConflict, "not enough service addresses in namespace %q (%d needed, %d left). Purge stopped jobs, run fewer instances with stable_address or CUBE_IP, or set a larger range with 'cube settings apply'", u.namespace, n, left)
		}
	}
	return nil
}

func (t *tables) missingAddresses(j *api.Job) (n int) {
	run := &api.Job{Type: j.Type, Tasks: j.Tasks}
	for _, task := range j.Tasks {
		required, _ := addressedSlots(run, task.Name)
		n += max(0, required-t.addresses.next(j.Name, task.Name))
	}
	return n
}

// updateAddresses frees the addresses that a job no longer needs, and assigns those that it must have. Either version
// may be nil. Automatic reverts, scheduled runs and one-off jobs are never refused, so they may get no address.
func (s *state) updateAddresses(name string, old, j *api.Job) {
	sameVersion := old != nil && j != nil && old.Version == j.Version
	// Counts that have waited for a release step change without a new version.
	sameCounts := sameVersion && (s.fsmVersion < 2 || maps.Equal(old.KeptCounts, j.KeptCounts))
	if sameCounts && slices.Equal(old.Tasks, j.Tasks) {
		return
	}
	s.expireAddresses()
	for _, row := range slices.Collect(s.addresses.liveRows(name)) {
		if _, wanted := addressedSlots(j, row.Task); row.Slot >= wanted {
			s.addresses.put(s.vacated(row, old, j))
		}
	}
	if j == nil {
		return
	}
	for _, t := range j.Tasks {
		required, _ := addressedSlots(j, t.Name)
		s.assignAddresses(name, t.Name, required, requiredPercent)
	}
	s.addressed = append(s.addressed, name)
}

// assignOptionalAddresses runs at the end of an entry, when all of its jobs have the addresses that they must have.
func (s *state) assignOptionalAddresses() {
	for _, name := range s.addressed {
		if j := s.currentJob(name); j != nil {
			for _, t := range j.Tasks {
				_, wanted := addressedSlots(j, t.Name)
				s.assignAddresses(name, t.Name, min(wanted, fewSlots), fewSlotsPercent)
				s.assignAddresses(name, t.Name, wanted, manySlotsPercent)
			}
		}
	}
	s.addressed = nil
}

// vacated returns what becomes of a row whose target is not in j. A renamed task keeps its address.
func (s *state) vacated(row addressRow, old, j *api.Job) addressRow {
	if row.Slot == AllSlots {
		renamed := ServiceTarget{row.Job, newTaskName(old, j, row.Task), AllSlots}
		if _, has := s.addresses.find(renamed); !has && len(ServicePortsOf(j, renamed.Task)) > 0 {
			return addressRow{ServiceTarget: renamed, Offset: row.Offset}
		}
	}
	row.FreedAt = max(s.now, 1) // 0 would mean that the address is in use.
	return row
}

// newTaskName returns the name that a task of old has in j, or "" if it wasn't renamed. Besides api.Job.RenamedIn, this
// covers a new task that takes over the job's name and has the same ports, because callers only know that name.
func newTaskName(old, j *api.Job, task string) string {
	if t := old.RenamedIn(j, task); t != nil {
		return t.Name
	}
	if j == nil || j.Task(task) != nil || mainTask(old) != task {
		return ""
	}
	same := func(a, b api.ServicePort) bool { return a.Label == b.Label && a.At == b.At }
	if main := mainTask(j); slices.EqualFunc(ServicePortsOf(old, task), ServicePortsOf(j, main), same) {
		return main
	}
	return ""
}

// assignAddresses gives an address to a task and to its slots below end, until the namespace uses a percentage of its
// share.
func (s *state) assignAddresses(job, task string, end, percent int) {
	for slot := s.addresses.next(job, task); slot < end; slot++ {
		u := s.addresses.usageOf(api.RootNamespaceOf(job))
		share := addressShare(u, s.unusedAddresses())
		if u.live >= share*percent/100 {
			return
		}
		target := ServiceTarget{job, task, slot}
		row, had := s.addresses.find(target)
		if !had {
			if u.live+u.freed < share {
				row.Offset = s.unusedOffset(target)
			} else {
				row, _ = s.addresses.oldestFreed(u.namespace)
			}
		}
		s.addresses.put(addressRow{ServiceTarget: target, Offset: row.Offset})
	}
}

// unusedOffset derives an offset from the target's name. A job therefore gets the same addresses again after the
// cluster is restored from an older backup.
//
// The step is odd, so the search visits every offset. It differs by target, so that nobody can build a long chain of
// collisions.
func (t *tables) unusedOffset(target ServiceTarget) uint32 {
	hash := sha256.Sum256(fmt.Appendln(nil, t.clusterID, target.Job, target.Task, target.Slot))
	size := poolSize(t.network)
	step := binary.BigEndian.Uint32(hash[4:]) | 1
	offset := binary.BigEndian.Uint32(hash[:]) % size
	for {
		_, used := t.addresses.byOffset.Get(addressRow{Offset: offset})
		endsIn0Or255 := offset%256 == 0 || offset%256 == 255
		if !used && !endsIn0Or255 {
			return offset
		}
		offset = (offset + step) % size
	}
}

// expireAddresses forgets the addresses that were freed long ago, once few unused ones are left. Otherwise, short-lived
// namespaces would use up the range.
func (s *state) expireAddresses() {
	if s.unusedAddresses() > int(poolSize(s.network))/8 {
		return
	}
	for _, u := range s.addresses.usage.Items() {
		for range u.freed {
			row, _ := s.addresses.oldestFreed(u.namespace)
			if s.now-row.FreedAt < int64(addressRetention) {
				break
			}
			s.addresses.delete(row.Offset)
		}
	}
}

// checkAddressesFit verifies that moveAddresses will find room for all jobs.
func (t *tables) checkAddressesFit(n api.Network) error {
	live := t.addresses.byOffset.Len() - t.addresses.freed.Len()
	if poolSize(n) < poolSize(t.network) && live > int(poolSize(n))/3 {
		return api.Errorf(api.CodeConflict,
			"range %s is too small for the %d service addresses in use. Choose a larger one", n.Prefix(), live)
	}
	return nil
}

// moveAddresses follows a change of the range. The offsets stay, unless the new range is smaller.
func (s *state) moveAddresses(from api.Network) {
	smaller := poolSize(s.network) < poolSize(from)
	if smaller {
		s.addresses = newAddressTables()
	}
	for _, j := range s.jobs.all() {
		if smaller {
			s.updateAddresses(j.name, nil, j.current())
		}
		s.touch(WatchKey{Table: TableJobs, Key: j.name})
	}
}

// ServiceAddress returns the address of a task or a slot, or the zero value if it has none. It also finds a freed
// address, which an instance of an older version may still need.
func (s *Snapshot) ServiceAddress(target ServiceTarget) netip.Addr {
	if row, ok := s.addresses.find(target); ok {
		return api.AddressAt(s.network.Services(), row.Offset)
	}
	return netip.Addr{}
}

// AddressedSlots returns the number of a task's slots that have an address. They are the first ones.
func (s *Snapshot) AddressedSlots(job, task string) int { return max(0, s.addresses.next(job, task)) }

// ResolveAddress returns the task or slot that an address leads to. See also ResolveForCallers.
func (s *Snapshot) ResolveAddress(address netip.Addr) (ServiceTarget, bool) {
	pool := s.network.Services()
	if !pool.Contains(address) {
		return ServiceTarget{}, false
	}
	offset := binary.BigEndian.Uint32(address.AsSlice()) % api.PrefixSize(pool)
	row, ok := s.addresses.byOffset.Get(addressRow{Offset: offset})
	if !ok || (row.FreedAt != 0 && !s.stillServes(row.ServiceTarget)) {
		return ServiceTarget{}, false
	}
	return row.ServiceTarget, true
}

// JobAddresses returns the addresses that lead to a job's tasks and slots.
func (s *Snapshot) JobAddresses(job string) (addresses []netip.Addr) {
	pool := s.network.Services()
	for row := range s.addresses.liveRows(job) {
		addresses = append(addresses, api.AddressAt(pool, row.Offset))
	}
	return addresses
}

func (t *tables) persistAddresses(k *snapshotWriter) {
	t.addresses.byOffset.Scan(func(row addressRow) bool {
		k.String(row.Job)
		k.String(row.Task)
		k.Varint(int64(row.Slot))
		k.Uvarint(uint64(row.Offset))
		k.Varint(row.FreedAt)
		return k.row()
	})
}

func (s *state) restoreAddress(r *reader) {
	row := addressRow{ServiceTarget{r.String(), r.String(), int(r.Varint())}, r.Uvarint32(), r.Varint()}
	_, twice := s.addresses.find(row.ServiceTarget)
	_, wanted := addressedSlots(s.currentJob(row.Job), row.Task)
	orphan := row.FreedAt == 0 && wanted == AllSlots // FSM version 1 can leave slots above the count in use.
	outOfRange := row.Slot < AllSlots || row.FreedAt < 0 || row.Offset >= poolSize(s.network)
	if twice || orphan || outOfRange {
		r.Fail("job %q has an invalid service address", row.Job)
	}
	if r.Err == nil {
		s.addresses.put(row)
	}
}
