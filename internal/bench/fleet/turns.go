package fleet

import (
	"context"
	"runtime"

	"cube/client"
	"cube/internal/lib/rpc"
)

// turns limits how many nodes get new assignments in one pass of this process's run queue. Real nodes have a CPU each.
// If thousands of simulated ones start their instances at once, a pass takes so long that they miss their pings.
// The wait for a turn counts toward all measured times.
var turns = make(chan struct{}, 16)

type turnTaker struct{ client.Conn }

func takeTurns(cfg *client.Config) {
	connect := cfg.Connect
	cfg.Connect = func(ctx context.Context, addr string, h client.Hello) (client.Conn, error) {
		conn, err := connect(ctx, addr, h)
		return turnTaker{conn}, err
	}
}

func (c turnTaker) Poll(ctx context.Context, r *rpc.PollRequest) (*rpc.PollAnswer, error) {
	answer, err := c.Conn.Poll(ctx, r)
	if err == nil && len(answer.Assignments) > 0 {
		turns <- struct{}{}
		runtime.Gosched()
		<-turns
	}
	return answer, err
}
