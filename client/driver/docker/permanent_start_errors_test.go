package docker

import (
	"errors"
	"testing"

	"cube/api"
	"cube/client/driver"
)

func TestTaskCannotBlameTheMachine(t *testing.T) {
	const endpoint = "driver failed programming external connectivity on endpoint c: "
	for text, failure := range map[string]api.Failure{
		endpoint + "bind: address already in use":                        api.FailurePortTaken,
		endpoint + "iptables failed: No chain/target/match by that name": api.FailureEngine,
	} {
		for prefix, want := range map[string]api.Failure{
			"": failure,
			"failed to set up container networking: ": failure,
			"unable to find user ":                    api.FailureStart,
			"OCI runtime create failed: caused: ":     api.FailureStart,
		} {
			err := new(Driver).startError(&driver.Config{}, errors.New("Error response from daemon: "+prefix+text))
			if got, ok := errors.AsType[*driver.StartError](err); !ok || got.Failure != want {
				t.Errorf("%s%s: got %#v, want failure %v", prefix, text, err, want)
			}
		}
	}
}
