package jobspec

import (
	"fmt"
	"math/big"
	"strings"

	"github.com/zclconf/go-cty/cty"

	"cube/api"
)

// size describes a key in the resources block that accepts either a plain number in MiB or a string such as "512MiB".
type size struct {
	name string
	to   *int64 // destination, in MiB
}

func sizes(r *api.Resources) []size {
	return []size{{"memory", &r.Memory}, {"memory_max", &r.MemoryMax}, {"disk", &r.Disk}, {"swap", &r.Swap}}
}

func readResources(b *body, r *api.Resources) {
	readCores(b, "cpu", &r.CPU)
	readCores(b, "cpu_max", &r.CPUMax)
	if b.attr("memory") != nil {
		r.MemoryMax = 0 // The default memory_max only applies together with the default memory.
	}
	for _, s := range sizes(r) {
		if v, rng, ok := b.value(s.name, 0); ok {
			n, err := mebibytes(v)
			if s.to == &r.MemoryMax && v.RawEquals(cty.StringVal("unlimited")) {
				n = api.Unlimited
			} else if err != nil {
				b.p.addf(rng, "%s %s", s.name, err)
			}
			*s.to = n
		}
	}
}

func readCores(b *body, key string, to *int64) {
	if v, rng, ok := b.value(key, 0); ok {
		n, err := milliCores(key, v)
		if err != nil {
			b.p.addf(rng, "%s", err)
		}
		*to = n
	}
}

const cpuForms = `a number of cores such as 0.25, or thousandths of a core such as "250m"`

// milliCores parses a CPU value given in cores (0.25) or millicores ("250m").
func milliCores(key string, v cty.Value) (int64, error) {
	number := v
	factor := big.NewFloat(1000)
	if v.Type() == cty.String {
		digits, ok := strings.CutSuffix(v.AsString(), "m")
		n, err := numberFromText(digits)
		if !ok || err != nil {
			return 0, fmt.Errorf("invalid %s %.40q: use %s", key, v.AsString(), cpuForms)
		}
		number, factor = n, big.NewFloat(1)
	}
	if number.Type() != cty.Number {
		return 0, fmt.Errorf("%s must be %s, got %s", key, cpuForms, typeName(v.Type()))
	}
	milli, _ := new(big.Float).Mul(number.AsBigFloat(), factor).Float64()
	if milli > 1<<40 || milli < -1<<40 {
		return 0, fmt.Errorf("%s is too large: %s cores", key, number.AsBigFloat().Text('g', 6))
	}
	if milli < 0 {
		milli -= 0.5
	} else {
		milli += 0.5
	}
	return int64(milli), nil
}

// mebibytes parses a size given as a plain number in MiB or as a string such as "1.5GiB". The result is rounded up to
// the nearest MiB.
func mebibytes(v cty.Value) (int64, error) {
	switch v.Type() {
	case cty.Number:
		n, exact := v.AsBigFloat().Int64()
		if exact != big.Exact {
			return 0, fmt.Errorf(`must be an integer (in MiB) or a size such as "512MiB", got %s`,
				v.AsBigFloat().Text('f', -1))
		}
		return n, nil
	case cty.String:
		if strings.Trim(v.AsString(), "0123456789. ") == "" {
			return 0, fmt.Errorf(`must be a size with a unit, such as "512MiB", or an unquoted number, got %.40q`,
				v.AsString())
		}
		n, err := api.ParseBytes(v.AsString())
		if err != nil {
			return 0, fmt.Errorf(`must be a size such as "512MiB", got %.40q`, v.AsString())
		}
		return (n + 1<<20 - 1) >> 20, nil
	}
	return 0, fmt.Errorf(`must be a number (in MiB) or a size such as "512MiB", got %s`, typeName(v.Type()))
}
