package fsm

import (
	"slices"
	"strconv"
	"strings"

	"cube/api"
)

// checkStaticPorts keeps a port from being exposed by one namespace and static in another. On an edge, whichever of the
// two came first would get the other's traffic. Several jobs can have the same static port, on different nodes.
func (t *tables) checkStaticPorts(jobs []*api.Job) error {
	for _, j := range jobs {
		held, _ := t.routes.Get(routeRow{job: j.Name})
		exposed := slices.DeleteFunc(j.RouteClaims(), func(c api.RouteClaim) bool {
			return c.Host != "" || slices.Contains(held.claims, c)
		})
		if err := t.checkNotExposed(j); err != nil {
			return err
		}
		if err := t.checkNotStatic(exposed, jobs); err != nil {
			return err
		}
	}
	return nil
}

func (t *tables) checkNotExposed(j *api.Job) (err error) {
	if len(j.StaticPortClaims(nil)) == 0 {
		return nil
	}
	var exposed []int
	t.routes.Scan(func(row routeRow) bool {
		for _, p := range row.ports {
			exposed = append(exposed, p.Listen)
		}
		return true
	})
	wanted := claimsByName(j.StaticPortClaims(exposed))
	t.routes.Scan(func(row routeRow) bool {
		if c, held, found := foreignClaim(wanted, row.claims); found && held.Host == "" {
			err = c.ConflictWith(held)
		}
		return err == nil
	})
	return err
}

// checkNotStatic looks at all jobs, which is acceptable because a port is rarely exposed anew.
func (t *tables) checkNotStatic(exposed []api.RouteClaim, submitted []*api.Job) (err error) {
	if len(exposed) == 0 {
		return nil
	}
	wanted := claimsByName(exposed)
	numbers := make([]int, len(exposed))
	for i, c := range exposed {
		number, _, _ := strings.Cut(c.Name, "/")
		numbers[i], _ = strconv.Atoi(number)
	}
	slices.Sort(numbers)
	check := func(j *api.Job) {
		if c, held, found := foreignClaim(wanted, j.StaticPortClaims(numbers)); found {
			err = c.ConflictWithStatic(held)
		}
	}
	for _, j := range submitted {
		check(j)
	}
	t.jobs.rows.Scan(func(j *job) bool {
		if current := j.current(); current != nil && !current.Stopped {
			check(current)
		}
		return err == nil
	})
	// The instances of a stopped job or an older version may still have the port.
	t.ports.held.Scan(func(p heldPort) bool {
		if _, found := slices.BinarySearch(numbers, int(p.port)); found {
			a, _ := t.allocations.get(p.owner)
			if v := t.jobs.get(t.names[a.job]).version(uint64(a.version)); v != nil {
				check(v.job)
			}
		}
		return err == nil
	})
	return err
}

func claimsByName(claims []api.RouteClaim) map[string]api.RouteClaim {
	byName := map[string]api.RouteClaim{}
	for _, c := range claims {
		byName[c.Name] = c
	}
	return byName
}

// foreignClaim finds a wanted claim that another namespace has among the others.
func foreignClaim(wanted map[string]api.RouteClaim, others []api.RouteClaim) (c, held api.RouteClaim, found bool) {
	for _, held := range others {
		if c, ok := wanted[held.Name]; ok && api.NamespaceOf(c.Job) != api.NamespaceOf(held.Job) {
			return c, held, true
		}
	}
	return c, held, false
}
