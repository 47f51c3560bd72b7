package volumestore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/internal/protocol/rpc"
)

// pauseStory runs backups that take a while to get ready, and notes what happens.
type pauseStory struct {
	Pauses
	start time.Time

	mu      sync.Mutex
	events  []string
	moments map[string]bool
}

func (s *pauseStory) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = append(s.events, fmt.Sprint(time.Since(s.start), " ")+fmt.Sprintf(format, args...))
}

func (s *pauseStory) pause(ctx context.Context, abort context.CancelCauseFunc, volumes []string,
	limit time.Duration) (func() error, error) {
	s.note("pause %s", strings.Join(volumes, ","))
	timer := time.AfterFunc(limit, func() { abort(errors.New("too long")) })
	return func() error {
		timer.Stop()
		s.note("resume")
		return context.Cause(ctx)
	}, nil
}

// backupStory is one backup. It gives up after its upload if copies is 0.
type backupStory struct {
	volume          string
	uploads, copies time.Duration
}

func (s *pauseStory) backUp(b backupStory) {
	ctx, abort := context.WithCancelCause(context.Background())
	defer abort(nil)
	p := s.Join(ctx, abort, rpc.BackupOrder{Volume: b.volume, Policy: api.VolumeBackupPolicy{MaxPause: time.Minute},
		Together: rpc.JointBackup{ID: "1", Volumes: []string{"a", "b"}}}, s.pause, func(api.VolumeBackupProgress) {})
	time.Sleep(b.uploads)
	if b.copies == 0 {
		return
	}
	moment, err := p.begin()
	if err == nil {
		time.Sleep(b.copies)
		err = p.end()
	}
	if err != nil {
		s.note("%s fails: %v", b.volume, err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.moments[moment] = true
}

func TestJointPause(t *testing.T) {
	const second = time.Second
	for name, c := range map[string]struct {
		backups []backupStory
		want    []string
		moments int
	}{
		"both": {[]backupStory{{"a", second, 2 * second}, {"b", 5 * second, second}},
			[]string{"5s pause a,b", "7s resume"}, 1},
		"one fails": {[]backupStory{{"a", second, second}, {"b", 5 * second, 0}},
			[]string{"5s pause a", "6s resume"}, 1},
		"one is lost": {[]backupStory{{"a", second, second}}, []string{"2m0s pause a", "2m1s resume"}, 1},
		"too long": {[]backupStory{{"a", second, second}, {"b", second, time.Hour}},
			[]string{"1h0m1s b fails: too long", "1m1s a fails: too long", "1m1s resume", "1s pause a,b"}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &pauseStory{start: time.Now(), moments: map[string]bool{}}
			var all sync.WaitGroup
			for _, b := range c.backups {
				all.Go(func() { s.backUp(b) })
			}
			all.Wait()
			s.Close()
			slices.Sort(s.events)
			if !slices.Equal(s.events, c.want) || len(s.moments) != c.moments {
				t.Errorf("%s: got %q and %d moments, want %q and %d", name, s.events, len(s.moments), c.want, c.moments)
			}
		})
	}
}
