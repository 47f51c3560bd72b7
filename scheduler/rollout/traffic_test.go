package rollout_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"cube/internal/model"
	"cube/scheduler/rollout"
)

// TestCompare judges many rollouts of each kind as their requests come in.
func TestCompare(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	type traffic func(i int) model.RequestSample // 0 is the newest
	url := func(page, url uint32, share float64) traffic {
		return func(int) model.RequestSample {
			return model.RequestSample{Page: page, URL: url, Failed: random.Float64() < share}
		}
	}
	home := func(share float64) traffic { return url(1, 1, share) }
	items := func(share float64) traffic {
		return func(i int) model.RequestSample { return url(2, random.Uint32(), share)(i) }
	}
	articles := func(share float64, visitors uint32) traffic {
		return func(i int) model.RequestSample {
			s := url(random.Uint32(), random.Uint32(), share)(i)
			s.Visitor = random.Uint32N(visitors)
			return s
		}
	}
	mix := func(one traffic, in int, rest traffic) traffic {
		return func(i int) model.RequestSample {
			if i%in == 0 {
				return one(i)
			}
			return rest(i)
		}
	}
	justBroken := func(i int) model.RequestSample { return model.RequestSample{Page: 1, URL: 1, Failed: i < 20} }
	broken := url(3, 3, 1)
	for _, c := range []struct {
		name      string
		old, next traffic
		worse     bool
	}{
		{"half fail", home(.02), home(.5), true},
		{"half fail, with unique URLs", items(.02), items(.5), true},
		{"half fail, with unique pages", articles(.02, 1000), articles(.5, 1000), true},
		{"half fail, with unique pages behind a proxy", articles(.02, 1), articles(.5, 1), true},
		{"a scanner keeps going", mix(home(0), 3, articles(1, 1)), mix(home(0), 10, articles(1, 1)), false},
		{"one of two pages breaks", mix(home(0), 2, url(3, 3, 0)), mix(home(0), 2, broken), true},
		{"half fail beside a broken path", mix(home(0), 3, broken), mix(home(.5), 3, broken), true},
		{"background errors", home(.02), home(.02), false},
		{"many background errors", items(.3), items(.3), false},
		{"a partial fix", home(.9), home(.5), false},
		{"a fix that breaks less", mix(url(3, 3, 0), 4, home(1)), mix(broken, 4, home(0)), false},
		{"the site has just broken", justBroken, home(1), false},
		{"a broken path gets popular", mix(broken, 100, home(0)), mix(home(0), 10, broken), false},
		{"a broken path is only called now", home(.02), mix(home(.02), 10, broken), false},
		{"a broken item is only called now", items(.02), mix(items(.02), 10, url(2, 13, 1)), false},
		{"a scanner arrives", home(.02), mix(home(.02), 10, articles(1, 1)), false},
	} {
		draw := func(from traffic, age time.Duration) (list []model.RequestSample) {
			for i := range 200 {
				list = append(list, from(i))
				list[i].Age = age + time.Duration(i)
			}
			return list
		}
		const rollouts = 100
		wrong := 0
		for range rollouts {
			old, next, worse := draw(c.old, time.Second), draw(c.next, 0), false
			for n := 20; n <= len(next) && !worse; n += 20 {
				worse = rollout.Compare(old, next[:n]).Worse()
			}
			if worse != c.worse {
				wrong++
			}
		}
		if wrong > 0 {
			t.Errorf("%s: %d of %d rollouts were misjudged", c.name, wrong, rollouts)
		}
	}
}
