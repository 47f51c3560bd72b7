package membership

import (
	"fmt"
	"testing"
)

func TestMajorityThatRemainsDuringARestart(t *testing.T) {
	// The first server asks. V is a healthy voter, v an unhealthy one, and N and n are non-voters.
	for cluster, allowed := range map[string]bool{
		"VV": true, "Vv": false, "VVV": true, "VVv": false, "vVV": true, "VVvN": false, "VVVn": true, "VVVv": false,
		"VVVVv": true, "VVVvv": false, "NVVv": true, "NVv": false,
	} {
		var servers []checkedServer
		for i, kind := range cluster {
			c := checkedServer{id: fmt.Sprint(i), voter: kind == 'V' || kind == 'v'}
			if kind == 'v' || kind == 'n' {
				c.problem = "is not responding"
			}
			servers = append(servers, c)
		}
		if err := checkMajorityRemains("0", servers); (err == nil) != allowed {
			t.Errorf("%s: got %v", cluster, err)
		}
	}
}
