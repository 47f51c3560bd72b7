package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// stageTimeout is how long a stage may take to stop. Only a stalled disk or engine takes that long.
	stageTimeout = 15 * time.Second
	// devStageTimeout also covers stopping all instances.
	devStageTimeout = 10 * time.Minute
	// laterStageTimeout applies once a stage has timed out, since the others probably wait for the same disk. It is
	// long enough to transfer leadership.
	laterStageTimeout = 3 * time.Second
)

// stage is a set of blocking functions that are stopped together.
type stage []func(ctx context.Context) error

// runStages runs every function in every stage until ctx is done or any function returns. It then stops the stages in
// order, waiting for each to finish before stopping the next. A stage must therefore be listed before its dependencies.
// All errors are returned, including those that occur during shutdown. A stage that doesn't stop within the timeout is
// abandoned, and the process must then exit.
func runStages(ctx context.Context, timeout time.Duration, stages ...stage) error {
	type running struct {
		cancel context.CancelFunc
		wait   sync.WaitGroup
	}
	var (
		runs  = make([]*running, len(stages))
		ended = make(chan struct{}, 1) // signals that a function has returned
		mu    sync.Mutex
		errs  []error // guarded by mu
	)
	for i, s := range stages {
		stageCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		runs[i] = &running{cancel: cancel}
		for _, f := range s {
			runs[i].wait.Go(func() {
				if err := f(stageCtx); err != nil && !errors.Is(err, context.Canceled) {
					mu.Lock()
					errs = append(errs, err)
					mu.Unlock()
				}
				select {
				case ended <- struct{}{}:
				default: // another function has already returned
				}
			})
		}
	}
	select {
	case <-ctx.Done():
	case <-ended:
	}
	var late error
	for _, r := range runs {
		r.cancel()
		stopped := make(chan struct{})
		go func() {
			r.wait.Wait()
			close(stopped)
		}()
		select {
		case <-stopped:
		case <-time.After(timeout):
			late = cmp.Or(late, fmt.Errorf("the shutdown timed out after %s: check the disk and Docker", timeout))
			timeout = laterStageTimeout
		}
	}
	mu.Lock()
	defer mu.Unlock()
	return cmp.Or(errors.Join(errs...), late)
}

// Run runs the agent until ctx is done or one of its components fails. On shutdown, the HTTP API stops first so that
// the agent accepts no new requests. The client is next; with -dev, it also stops its instances. The server then
// transfers leadership and stops. Gossip stops last because the other components depend on the member list.
func (a *Agent) Run(ctx context.Context) error {
	httpAPI := stage{a.serveAPI, a.watchAddress, a.learnAddress, a.announceAddresses, a.saveAddresses}
	httpAPI = append(httpAPI, a.generationStage()...)
	if a.cfg.NotifySocket != "" {
		httpAPI = append(httpAPI, a.reportToSystemd)
	}
	var clients, servers stage
	if a.client != nil {
		clients = stage{func(ctx context.Context) error {
			defer a.connector.Wait()
			return a.client.Run(ctx)
		}, a.joinAsClient}
	}
	if a.server != nil {
		sessions := a.httpServer().SessionHandler()
		servers = stage{func(ctx context.Context) error {
			err := a.server.Run(ctx, sessions)
			if errors.Is(err, ErrRebuild) {
				a.restarting.Store(true)
			}
			return err
		}, a.joinAsServer}
	}
	joining := a.joinAddresses()
	members := stage{func(ctx context.Context) error { return a.pool.Run(ctx, joining) }}
	if a.server == nil {
		if len(joining) == 0 {
			a.logger.Warn("no known cluster members: restart this client with -join HOST")
		}
		// On a client-only agent, nothing else consumes gossip events.
		members = append(members, func(ctx context.Context) error {
			return followGossip(ctx, a.pool.Events(), &a.membersChanged)
		})
	}
	timeout := stageTimeout
	if a.cfg.Dev {
		timeout = devStageTimeout
	}
	request := stage{func(running context.Context) error { return a.awaitStop(running, ctx.Done()) }}
	err := runStages(context.WithoutCancel(ctx), timeout,
		request, httpAPI, clients, a.edgeStage(), a.tunnelStage(), servers, members)
	a.knownServers.writer.Flush()
	if errors.Is(err, ErrRebuild) {
		if _, err := Recover(a.cfg.DataDir); err != nil {
			return fmt.Errorf("failed to go on without the other servers: %w", err)
		}
	}
	if a.cfg.Dev {
		err = errors.Join(err, os.RemoveAll(a.cfg.DataDir))
	}
	return err
}

// followGossip broadcasts a notification for every gossip event. It blocks until ctx is done even if the events channel
// is closed, because returning early would shut down the agent.
func followGossip(ctx context.Context, events <-chan model.MemberEvent, changed *signal.Broadcast) error {
	for {
		select {
		case _, ok := <-events:
			if !ok {
				<-ctx.Done()
				return nil
			}
			changed.Notify()
		case <-ctx.Done():
			return nil
		}
	}
}
