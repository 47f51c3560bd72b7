package share

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestRules(t *testing.T) {
	for name, c := range map[string]struct {
		rule Rule
		want []int // what each holder gets if they take all they can, one after the other
	}{
		"soft":           {Soft(64), []int{64, 8, 8}},
		"soft and small": {Soft(2), []int{2, 1, 1}},
		"hard":           {Hard(100), []int{80, 16, 3}},
		"fixed":          {Fixed(4, 6), []int{4, 2, 0}},
		"each":           {Each(5), []int{5, 5, 5}},
	} {
		var p Pool
		got := make([]int, len(c.want))
		for i := range got {
			for p.Take(strconv.Itoa(i), 1, c.rule) {
				got[i]++
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestHoldersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pool
		var all sync.WaitGroup
		order := ""
		for holder := range strings.SplitSeq("aaaabbc", "") {
			all.Go(func() {
				if p.Wait(t.Context(), holder, Fixed(1, 1)) == nil {
					order += holder
					time.Sleep(time.Second)
					p.Release(holder, 1)
				}
			})
			synctest.Wait()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if p.Wait(ctx, "impatient", Fixed(1, 1)) == nil {
			t.Error("got a unit that is taken")
		}
		all.Wait()
		if order != "aabcaba" || len(p.held)+len(p.waiting) > 0 {
			t.Errorf("served %s, and left %v and %v", order, p.held, p.waiting)
		}
	})
}
