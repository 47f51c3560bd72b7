package api

import "slices"

// passwordVariables lists the passwords that the official database images read once, and then keep in their data. Each
// also counts with the suffix _FILE. The list is policy, so no log entry may depend on it; see Job.DataPasswords.
func passwordVariables() []string {
	return []string{
		"ARANGO_ROOT_PASSWORD",
		"DOCKER_INFLUXDB_INIT_ADMIN_TOKEN", "DOCKER_INFLUXDB_INIT_PASSWORD",
		"INFLUXDB_ADMIN_PASSWORD", "INFLUXDB_USER_PASSWORD",
		"INFLUXDB_READ_USER_PASSWORD", "INFLUXDB_WRITE_USER_PASSWORD",
		"MARIADB_PASSWORD", "MARIADB_REPLICATION_PASSWORD", "MARIADB_ROOT_PASSWORD",
		"MARIADB_PASSWORD_HASH", "MARIADB_REPLICATION_PASSWORD_HASH", "MARIADB_ROOT_PASSWORD_HASH",
		"MONGO_INITDB_ROOT_PASSWORD",
		"MYSQL_PASSWORD", "MYSQL_ROOT_PASSWORD",
		"NEO4J_AUTH",
		"POSTGRES_PASSWORD",
		"RABBITMQ_DEFAULT_PASS",
	}
}

// password is what a task gives its database for one of passwordVariables.
type password struct {
	variable string
	text     string // of the variable, or of the file that it names
	sealedAt string // set for sensitive text, whose ciphertext depends on its place
	secrets  []string
}

// passwords returns the passwords of the main container, if the task has data and may be a database. The variable alone
// is sign enough here, even in what looks like an app: a wrong guess only asks for consent.
func (t *Task) passwords() (found []password) {
	if t == nil || !t.KeepsData() || !t.isDatabase(true) {
		return nil
	}
	for _, name := range passwordVariables() {
		p := password{variable: name, text: t.Env[name], secrets: secretsIn(t.Env[name])}
		if slices.Contains(t.Sensitive, name) {
			p.sealedAt = t.Name + " " + name
		}
		for _, f := range t.Templates {
			if f.Destination != t.Env[name+"_FILE"] {
				continue
			}
			p = password{variable: name, text: f.Data, secrets: sortedKeys(f.Secrets)}
			if f.Sensitive {
				p.sealedAt = t.Name + " " + f.Destination
			}
		}
		if p.text != "" {
			found = append(found, p)
		}
	}
	return found
}

// HasPasswordInFile reports whether the task has a database with a password that doesn't come from a secret.
func (t *Task) HasPasswordInFile() bool {
	return slices.ContainsFunc(t.passwords(), func(p password) bool { return len(p.secrets) == 0 })
}

// DatabaseSecrets returns the full names of the secrets that the given tasks use as the passwords of their databases.
func (j *Job) DatabaseSecrets(tasks ...*Task) (names []string) {
	if j.Type.Completes() {
		return nil
	}
	for _, t := range tasks {
		for _, p := range t.passwords() {
			for _, name := range p.secrets {
				names = append(names, j.SecretName(name))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ChangedPassword returns the variable of a database's password that has another value in next, or "". Both tasks must
// be in their stored form, and may be nil. A value that moves between the file, .env and a secret doesn't count,
// because it can't be compared.
func (t *Task) ChangedPassword(next *Task) string {
	return t.findPassword(next, func(from, to password) bool { return from.comparesWith(to) && from.text != to.text })
}

// MovedPassword is like ChangedPassword for a value that can't be compared.
func (t *Task) MovedPassword(next *Task) string {
	return t.findPassword(next, func(from, to password) bool { return !from.comparesWith(to) })
}

func (t *Task) findPassword(next *Task, match func(from, to password) bool) string {
	for _, from := range t.passwords() {
		for _, to := range next.passwords() {
			if from.variable == to.variable && match(from, to) {
				return from.variable
			}
		}
	}
	return ""
}

func (p password) comparesWith(o password) bool {
	return p.sealedAt == o.sealedAt && len(p.secrets) == len(o.secrets)
}

// PasswordConsent is the Loss.Name for a change of a job's passwords. Such changes are routine, so people put
// this consent into scripts. It must therefore cover no other loss.
func PasswordConsent(job string) string { return job + "/password" }
