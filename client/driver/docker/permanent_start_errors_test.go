package docker

import (
	"errors"
	"testing"

	"cube/client/driver"
	"cube/internal/model"
)

func TestTaskCannotBlameTheMachine(t *testing.T) {
	const endpoint = "driver failed programming external connectivity on endpoint c: "
	for text, failure := range map[string]model.Failure{
		endpoint + "bind: address already in use":                        model.FailurePortTaken,
		endpoint + "iptables failed: No chain/target/match by that name": model.FailureEngine,
	} {
		for prefix, want := range map[string]model.Failure{
			"": failure,
			"failed to set up container networking: ": failure,
			"unable to find user ":                    model.FailureStart,
			"OCI runtime create failed: caused: ":     model.FailureStart,
		} {
			err := new(Driver).startError(&driver.Config{}, errors.New("Error response from daemon: "+prefix+text))
			if got, ok := errors.AsType[*driver.StartError](err); !ok || got.Failure != want {
				t.Errorf("%s%s: got %#v, want failure %v", prefix, text, err, want)
			}
		}
	}
}
