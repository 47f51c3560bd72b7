package convert

import (
	"slices"
	"strings"
)

// readPeriodic converts a schedule. Unsupported schedules are removed later by renderValid.
func (n *nomad) readPeriodic(r *reader) {
	n.hasChildJobs = true
	if enabled, _ := r.constant("enabled"); enabled == "false" {
		r.skip("cron", "crons", "time_zone", "prohibit_overlap", "spec_type")
		n.drop(r.line, r.path, "the schedule is disabled", "")
		return
	}
	out := n.job.ensure("periodic", r.line).named(r.path)
	for _, key := range []string{"cron", "crons"} {
		a := r.attr(key)
		if a == nil {
			continue
		}
		lines, plain := plainTexts(a.Expr)
		if line, ok := plainText(a.Expr); ok {
			lines = []string{line}
			plain = true
		}
		if !plain {
			r.copyAs(key, out, "crons")
			continue
		}
		for i := range lines {
			lines[i] = quote(eitherDay(fiveFields(lines[i])))
		}
		out.attr("crons", list(lines), a.NameRange.Start.Line).named(r.path + "." + key)
	}
	r.copy(out, "time_zone prohibit_overlap -spec_type")
	if out.find("prohibit_overlap") == nil {
		out.attr("prohibit_overlap", "false", r.line).note("Nomad's default")
	}
}

// warnOfRetries reports the retries that Nomad gives the task of a periodic job by default, and Cube doesn't.
func (r *reader) warnOfRetries(in inherited) {
	if r.job.find("periodic") == nil {
		return
	}
	var missing []string
	for _, policy := range []string{"restart", "reschedule"} {
		isSet := slices.ContainsFunc(in.blocks, func(n *node) bool { return n.key == policy })
		nomadLacksIt := policy == "reschedule" && r.everyNode
		if !isSet && !nomadLacksIt {
			missing = append(missing, policy)
		}
	}
	if len(missing) > 0 {
		r.warn(r.line, r.path, "unlike Nomad, Cube doesn't "+strings.Join(missing, " or ")+" a periodic run by default",
			"if a run is safe to repeat, add "+missing[0]+" { attempts = 1 }")
	}
}

// fiveFields removes the seconds and the year from a cron expression. Nomad accepts both fields, but Cube accepts
// neither.
func fiveFields(line string) string {
	fields := strings.Fields(line)
	n := len(fields)
	mayHaveYear := n == 6 || n == 7
	if mayHaveYear && fields[n-1] == "*" {
		fields = fields[:n-1]
	}
	if len(fields) == 6 && fields[0] == "0" {
		fields = fields[1:]
	}
	return strings.Join(fields, " ")
}

// eitherDay keeps the meaning of two restricted day fields. In Nomad, a date has to match one of them. In Cube, it has
// to match both if one starts with *.
func eitherDay(line string) string {
	fields := strings.Fields(line)
	if len(fields) != 5 || fields[2] == "*" || fields[4] == "*" {
		return line
	}
	fields[2] = strings.Replace(fields[2], "*/", "1-31/", 1)
	fields[4] = strings.Replace(fields[4], "*/", "0-6/", 1)
	return strings.Join(fields, " ")
}

// readParameterized converts the dispatch settings.
func (n *nomad) readParameterized(r *reader) {
	n.hasChildJobs = true
	out := n.job.ensure("parameterized", r.line).named(r.path)
	r.copy(out, "payload")
	for _, key := range []string{"meta_required", "meta_optional"} {
		a := r.attr(key)
		if a == nil {
			continue
		}
		keys, ok := plainTexts(a.Expr)
		if !ok {
			r.copy(out, key)
			continue
		}
		at := a.NameRange.Start.Line
		quoted := make([]string, len(keys))
		for i, old := range keys {
			keys[i] = envSuffix(old)
			if keys[i] != old {
				n.warn(at, r.path+"."+key, short(old)+" is renamed to "+short(keys[i]), "")
			}
			quoted[i] = quote(keys[i])
		}
		n.meta = slices.Concat(n.meta, keys)
		out.attr(key, list(quoted), at).named(r.path + "." + key)
	}
}

// envSuffix converts a meta key to the form used in environment variable names.
func envSuffix(key string) string {
	return strings.Map(func(r rune) rune {
		if (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') {
			return r
		}
		return '_'
	}, key)
}
