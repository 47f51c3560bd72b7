package httpapi

import (
	"fmt"
	"testing"
)

func TestSecretValue(t *testing.T) {
	v, err := start(t, &echo{}).SecretValue(t.Context(), "shop:db", 2)
	if got := fmt.Sprint(v, err); got != "&{shop:db 2 [0 255]} <nil>" {
		t.Errorf("got %s", got)
	}
}
