package dns

import (
	"strings"

	"github.com/miekg/dns"

	"cube/api"
)

// maxSearchLength is the space available for search domains in a 255-byte line. musl ignores longer lines entirely.
const maxSearchLength = 255 - len("search \n")

// SearchList returns the search domains for a job's containers: the job, its namespace, and as many of the node's own
// domains as fit. The list never includes the domain of another namespace.
func SearchList(job string) []string { return searchList(job, "") }

func searchList(job, path string) []string {
	own := api.JobDomain(job) + "." + api.Zone
	_, namespace, _ := strings.Cut(own, ".")
	list := []string{own, namespace}
	for _, domain := range resolverFilesAt(path).read().Search {
		domain = strings.TrimSuffix(domain, ".")
		if domain == "" {
			continue
		}
		fits := len(strings.Join(list, " ")+" "+domain) <= maxSearchLength
		if fits && !dns.IsSubDomain(zone, domain+".") {
			list = append(list, domain)
		}
	}
	return list
}

// Options returns the resolver options for containers. With these options, a name that contains a dot is first tried as
// an absolute name.
func Options() []string { return []string{"ndots:1"} }
