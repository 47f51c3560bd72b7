package agent

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/client/driver"
	"cube/client/storage/pause"
)

// guardFlag makes the hidden supervise command guard a pause.
const guardFlag = "-guard-pause"

// pauseGuard is a process that resumes paused instances if the agent dies or hangs.
type pauseGuard struct {
	DataDir string
	pause.Writers
}

// start starts the process. See client.Config.GuardPause.
func (g pauseGuard) start(p pause.Writers) (dismiss func(), err error) {
	g.Writers = p
	cmd := exec.Command("/proc/self/exe", "supervise", guardFlag)
	cmd.Args[0] = os.Args[0]
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	dismiss = func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	}
	if err := json.NewEncoder(in).Encode(g); err != nil {
		dismiss()
		return nil, err
	}
	return dismiss, nil
}

// guardPause is the main function of the guard process. It resumes the instances once the time limit has passed or its
// input ends. The end of the input means that the agent has died.
func guardPause(in io.Reader) (exitCode int) {
	var g pauseGuard
	if json.NewDecoder(in).Decode(&g) != nil {
		return 2
	}
	ctx, cancel := context.WithTimeout(context.Background(), g.Limit)
	go func() {
		_, _ = io.Copy(io.Discard, in)
		cancel()
	}()
	<-ctx.Done()
	time.Sleep(time.Second) // The engine may still be carrying out the agent's request to pause.
	used := func(name string) bool { return len(g.Instances[name]) > 0 }
	drivers, err := hostDrivers(g.DataDir, "", used, nil, hclog.NewNullLogger())(g.Owner)
	if err != nil {
		return 1
	}
	for _, d := range drivers {
		for _, h := range g.Instances[d.Name()] {
			if d.(driver.Pauser).Resume(context.Background(), h) != nil {
				exitCode = 1
			}
		}
	}
	return exitCode
}
