package java

import (
	"fmt"
	"testing"

	"cube/api"
	"cube/client/driver"
)

func TestHeap(t *testing.T) {
	for own, want := range map[string]string{"-Xms8m": "[-Xmx384m]", "-Xmx1g": "[]", "-XX:MaxRAMPercentage=50": "[]"} {
		c := &driver.Config{Resources: api.Resources{Memory: 128, MemoryMax: 512}}
		withOption := heap(c, api.JavaOptions{JVMOptions: []string{own}})
		c.Env = map[string]string{"JAVA_TOOL_OPTIONS": own}
		if withEnv := heap(c, api.JavaOptions{}); fmt.Sprint(withOption) != want || fmt.Sprint(withEnv) != want {
			t.Errorf("with %s, got %v and %v, want %s", own, withOption, withEnv, want)
		}
	}
}
