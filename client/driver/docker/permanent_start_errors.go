package docker

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// startError classifies a failed container start based on Docker's error message.
func (d *Driver) startError(c *driver.Config, err error) error {
	text, network := d.errorText(err), isNetworkError(err)
	inUse := hasText(err, "address already in use") || hasText(err, "port is already allocated")
	if network && inUse {
		port := takenPort(c, text)
		return &driver.StartError{Failure: model.FailurePortTaken, Port: port,
			Err: fmt.Errorf("port %d on %s is in use by another program", port, c.Address)}
	}
	if network && lacksChain(err) {
		return d.rulesLost()
	}
	if problem := deviceError(c, text); problem != "" {
		return permanentFailure(errors.New(problem)) // retrying won't help until the machine is fixed
	}
	// These errors indicate an invalid command, user or address, so they are permanent.
	phrases := []string{"executable file not found", "no such file or directory", "permission denied",
		"unable to find user", "cannot assign requested address"}
	if slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(text, phrase) }) {
		return permanentFailure(errors.New(text))
	}
	return retryableFailure(errors.New(text))
}

func lacksChain(err error) bool {
	return hasText(err, "iptables failed") && hasText(err, "No chain/target/match")
}

// rulesLost makes the node unhealthy, and returns the error for a start that needed Docker's firewall rules.
func (d *Driver) rulesLost() error {
	d.rules.miss()
	return &driver.StartError{Failure: model.FailureEngine, Err: api.Errorf(api.CodeUnavailable, rulesLostText)}
}

// isNetworkError reports whether the engine failed to connect a container. It only matches the beginning of the
// message. Other errors quote the task's user, command or paths, so a task could use them to blame the machine.
func isNetworkError(err error) bool {
	text := strings.ToLower(strings.TrimPrefix(err.Error(), "Error response from daemon: "))
	prefixes := []string{"driver failed programming", "failed to set up container networking",
		"failed to create endpoint", "failed to bind", "ports are not available", "rootlessport", "cannot listen"}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// retryableFailure returns the error of a start that may succeed the next time.
func retryableFailure(err error) error {
	return &driver.StartError{Failure: model.FailureStart, Err: err}
}

// permanentFailure returns the error of a start that would fail again in the same way.
func permanentFailure(err error) error {
	return &driver.StartError{Failure: model.FailureStart, Permanent: true, Err: err}
}

// pullError classifies a failed pull and gives it a one-line message.
func pullError(name string, err error, text string) error {
	// Ignore two misleading phrases: a proxy may return "404 page not found" while the registry is restarting, and
	// "permission denied" refers to Docker's local files.
	relevant := strings.NewReplacer("page not found", "", "permission denied", "").Replace(text)
	hasAny := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(relevant, w) })
	}
	// Docker Hub returns the same error for missing and private images.
	missing := errdefs.IsNotFound(err) || hasAny("pull access denied", "manifest unknown", "not found",
		"repository does not exist")
	denied := errdefs.IsUnauthorized(err) || errdefs.IsPermissionDenied(err) ||
		hasAny("unauthorized", "no basic auth credentials", "403 Forbidden", "denied")
	surelyMissing := missing && !denied
	what := "cannot be pulled"
	if surelyMissing {
		what = "not found"
	}
	if surelyMissing && strings.Contains(name, "@") {
		text = "the registry doesn't have this digest, and may have deleted it when the tag moved"
	}
	failed := &driver.StartError{Failure: model.FailureStart,
		Err: errors.New(api.ShortImage(fmt.Sprintf("image %s %s: %s", name, what, text)))}
	failed.Permanent = missing || denied
	if denied {
		failed.Failure = model.FailureImageDenied
	} else if missing {
		failed.Failure = model.FailureImage
	}
	return failed
}
