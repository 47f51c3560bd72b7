package budget

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

const (
	// lightBytes is what an ordinary visitor holds while a page loads. Senders up to that count as equally heavy, or
	// else the visitors would be the heaviest in a flood from many addresses.
	lightBytes = 512 << 10
	// memberBytes is enough for all handshakes that an agent has at once.
	memberBytes = 1 << 20
	// maxAge keeps a small connection that has lasted for hours from looking worse than a large one.
	maxAge = 10 * time.Second
)

// candidate is an account as it was when the shedding began.
type candidate struct {
	account *Account
	kind    Kind
	network netip.Addr
	weight  int64
	unusual int64
	burden  int64 // weight times age
	load    int64 // what its sender holds in this kind, without the accounts that would be shed before this one
	trusted bool
}

func (b *Budget) exceeded() bool { return b.held.Load() > b.config.Limit+b.spared.Load() }

// enforce is called after an account has grown.
func (b *Budget) enforce(a *Account) {
	if b.exceeds(a.sender, b.config.PerSender) || b.exceeded() {
		b.shed(a)
	}
}

// shed frees an eighth of the limit that is exceeded, so that sorting the accounts is rare.
func (b *Budget) shed(grown *Account) {
	b.mu.Lock()
	var victims []candidate
	if b.exceeds(grown.sender, b.config.PerSender) {
		victims = b.excessOf(grown)
	}
	if len(victims) == 0 && b.exceeded() {
		victims = choose(b.queues(), b.config.Limit-b.config.Limit/8)
	}
	for _, v := range victims {
		b.remove(v.account)
		b.addDebt(v.weight)
	}
	b.mu.Unlock()
	for _, v := range victims {
		v.account.abort()
	}
	if len(victims) > 0 && b.config.OnShed != nil {
		b.config.OnShed(reportOn(victims))
	}
}

func (b *Budget) trusts(address netip.Addr) bool {
	return b.config.Trusted != nil && b.config.Trusted(address)
}

func (b *Budget) members() map[netip.Addr]bool {
	members := map[netip.Addr]bool{}
	if b.config.Members != nil {
		for _, member := range b.config.Members() {
			members[member] = true
		}
	}
	return members
}

// candidates returns a sender's accounts. b.mu must be held.
func (b *Budget) candidates(s *sender) (all []candidate) {
	for a := range s.accounts {
		trusted := b.trusts(a.address)
		a.mu.Lock()
		age := min(time.Since(a.since), maxAge).Milliseconds() + 1
		all = append(all, candidate{account: a, kind: a.kind, network: Network(a.address), weight: a.weight(),
			unusual: a.unusual(), burden: a.weight() * age, trusted: trusted})
		a.mu.Unlock()
	}
	return all
}

func byBurden(a, b candidate) int { return cmp.Compare(a.burden, b.burden) }

// queues returns the accounts of each kind in the order in which to shed them, and updates b.spared. b.mu must be held.
func (b *Budget) queues() (queues [len(parts)][]candidate) {
	for _, s := range b.senders {
		for _, c := range b.candidates(s) {
			queues[c.kind] = append(queues[c.kind], c)
		}
	}
	members := b.members()
	var spared int64
	for kind, queue := range queues {
		queue, bytes := spare(queue, members)
		spared += bytes
		queues[kind] = heaviestFirst(queue)
	}
	b.spared.Store(spared)
	return queues
}

// spare takes the members' own accounts out of the queue, and returns their bytes. It sorts the queue by burden.
func spare(queue []candidate, members map[netip.Addr]bool) (rest []candidate, bytes int64) {
	slices.SortFunc(queue, byBurden)
	spared := map[netip.Addr]int64{}
	rest = queue[:0]
	for _, c := range queue {
		from := c.account.address
		if members[from] && spared[from]+c.weight <= memberBytes {
			spared[from] += c.weight
			bytes += c.weight
		} else {
			rest = append(rest, c)
		}
	}
	return rest, bytes
}

// heaviestFirst sorts a queue into the order of shedding. The queue must be sorted by burden.
//
// The heaviest sender loses connections until another sender is heavier. Among the connections of one sender, and among
// light senders, the highest burden goes first. Trusted senders go last.
func heaviestFirst(queue []candidate) []candidate {
	loads := map[netip.Addr]int64{}
	for i, c := range queue {
		loads[c.network] += c.weight
		queue[i].load = max(loads[c.network], lightBytes)
	}
	slices.SortFunc(queue, func(a, b candidate) int {
		if a.trusted == b.trusted {
			return cmp.Or(cmp.Compare(b.load, a.load), cmp.Compare(b.burden, a.burden))
		}
		if a.trusted {
			return 1
		}
		return -1
	})
	return queue
}

// choose takes accounts from the kind that is furthest over its part, until the rest hold no more than target.
func choose(queues [len(parts)][]candidate, target int64) (victims []candidate) {
	var total int64
	var held [len(parts)]int64
	for kind, queue := range queues {
		for _, c := range queue {
			held[kind] += c.weight
			total += c.weight
		}
	}
	for total > target {
		worst := 0
		for kind := range parts {
			if held[kind]*parts[worst] > held[worst]*parts[kind] {
				worst = kind
			}
		}
		victim := queues[worst][0]
		queues[worst] = queues[worst][1:]
		held[worst] -= victim.weight
		total -= victim.weight
		victims = append(victims, victim)
	}
	return victims
}

func reportOn(victims []candidate) Report {
	r := Report{Closed: len(victims)}
	lost := map[netip.Addr]int64{}
	for _, v := range victims {
		if v.kind != Waiting {
			r.Served++
		}
		lost[v.network] += v.weight
		if lost[v.network] > lost[r.Heaviest] {
			r.Heaviest = v.network
		}
	}
	return r
}
