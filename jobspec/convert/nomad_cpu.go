package convert

import "strconv"

// DefaultCoreMHz is a typical base clock speed for a server CPU. Nomad reserves CPU in MHz, whereas Cube reserves
// cores.
const DefaultCoreMHz = 2500

// readMHz converts MHz to cores and notes the assumed clock speed in a comment.
func (t *nomadTask) readMHz(r *reader, out *node) {
	a := r.attr("cpu")
	if a == nil {
		return
	}
	at, clock := a.NameRange.Start.Line, strconv.Itoa(t.CoreMHz)
	text, constant := plainText(a.Expr)
	if !constant {
		if value, ok := r.expression(a.Expr, r.path+".cpu"); ok {
			out.attr("cpu", "("+value+") / "+clock, at).note("MHz, at " + clock + " MHz per core")
		}
		return
	}
	mhz, err := strconv.ParseFloat(text, 64)
	if err != nil || mhz <= 0 || mhz > 1<<40 {
		r.drop(at, r.path+".cpu", "must be a number (in MHz), got "+short(text), "")
		return
	}
	milli := max(1, int64(mhz/float64(t.CoreMHz)*1000+0.5))
	cpu := out.attr("cpu", strconv.FormatFloat(float64(milli)/1000, 'f', -1, 64), at)
	cpu.note(text + " MHz, at " + clock + " MHz per core")
}
