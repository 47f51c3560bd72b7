package fsm

import (
	"slices"

	"cube/api"
)

// Edges receive all maintenance pages in the same message as the routes.
const maxPageBytes = 4 << 20

// maintenance is kept in the job's row, so it outlasts versions and stops, and ends with a purge.
type maintenance struct {
	api.Maintenance
	Page []byte `json:",omitempty"`
}

// SetMaintenance starts or ends maintenance for a job's routes on one host.
type SetMaintenance struct {
	Job string
	api.MaintenanceRequest
}

func (b *SetMaintenance) apply(s *state, who string) Result {
	if !s.isJob(b.Job) {
		return refused(s.index, noJob(b.Job))
	}
	next := *s.jobs.get(b.Job)
	if !next.routesHost(b.Host) {
		return refused(s.index, api.Errorf(api.CodeNotFound,
			"job %q has no route for %.260q. To list the routes, run 'cube route'", b.Job, b.Host))
	}
	next.maintenance = slices.DeleteFunc(slices.Clone(next.maintenance), func(m maintenance) bool {
		return m.Host == b.Host || !next.routesHost(m.Host)
	})
	if b.On {
		next.maintenance = append(next.maintenance,
			maintenance{api.Maintenance{Host: b.Host, Since: s.time(), By: who}, []byte(b.Page)})
	}
	if err := s.checkPageSize(&next); err != nil {
		return refused(s.index, err)
	}
	s.putJob(&next)
	s.touch(WatchKey{Table: TableRoutes})
	return s.done()
}

func (j *job) routesHost(host string) bool {
	return slices.ContainsFunc(j.current().Tasks, func(t *api.Task) bool {
		return slices.ContainsFunc(t.Routes, func(r api.Route) bool { return r.Host == host })
	})
}

func (t *tables) checkPageSize(changed *job) error {
	total := 0
	t.jobs.rows.Scan(func(j *job) bool {
		if j.name == changed.name {
			j = changed
		}
		for _, m := range j.maintenance {
			total += len(m.Page)
		}
		return true
	})
	if total > maxPageBytes {
		return api.Errorf(api.CodeTooLarge, "maintenance pages are limited to %d MiB in total. Use a smaller page, or the default one", maxPageBytes>>20)
	}
	return nil
}

// Maintenance returns the hosts of a job's routes that are in maintenance.
func (t *tables) Maintenance(job string) (out []api.Maintenance) {
	if j := t.jobs.get(job); j != nil {
		for _, m := range j.maintenance {
			if j.routesHost(m.Host) {
				out = append(out, m.Maintenance)
			}
		}
	}
	return out
}

func (t *tables) persistMaintenance(k *snapshotWriter) {
	t.jobs.rows.Scan(func(j *job) bool {
		if len(j.maintenance) == 0 {
			return true
		}
		k.name(j.handle)
		k.json(j.maintenance)
		return k.row()
	})
}

func (s *state) restoreMaintenance(r *reader) {
	j := s.jobs.get(s.names[s.handle(r)])
	if j.current() == nil {
		r.Fail("maintenance of an unknown job")
		return
	}
	r.json(&j.maintenance)
}
