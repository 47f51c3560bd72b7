package docker

import (
	"errors"
	"fmt"
	"strings"

	"cube/api"
	"cube/client/driver"
)

// startError classifies a failed container start based on Docker's error message.
func startError(c *driver.Config, text string) error {
	if strings.Contains(text, "address already in use") || strings.Contains(text, "port is already allocated") {
		port := takenPort(c, text)
		return &driver.StartError{Failure: api.FailurePortTaken, Port: port,
			Err: fmt.Errorf("port %d on %s is in use by another program", port, c.Address)}
	}
	if problem := deviceError(c, text); problem != "" {
		return startFailed(true, errors.New(problem)).err // retrying won't help until the machine is fixed
	}
	// These errors indicate an invalid command, user or address, so they are permanent.
	permanent := false
	for _, s := range []string{"executable file not found", "no such file or directory", "permission denied",
		"unable to find user", "cannot assign requested address"} {
		permanent = permanent || strings.Contains(text, s)
	}
	return startFailed(permanent, fmt.Errorf("failed to start container from %s: %s", c.Image, text)).err
}

func startFailed(permanent bool, err error) startResult {
	return startResult{err: &driver.StartError{Failure: api.FailureStart, Permanent: permanent, Err: err}}
}
