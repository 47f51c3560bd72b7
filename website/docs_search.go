package website

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
)

const (
	maxQueryBytes = 200 // Search requires no authentication, so queries must be cheap.
	maxResults    = 20
	maxPerPage    = 3 // Without a per-page limit, one long page could fill all the results.
	snippetWords  = 30

	// A search takes up to 10 ms, so these keep all visitors together to a fifth of a CPU.
	searchesPerSecond = 20
	searchBurst       = 100
)

// searchResult is a section that matches a query. The UI's command palette receives the results as JSON.
type searchResult struct {
	Title   string // page title
	Section string // empty for the top of the page
	URL     string
	Snippet string
}

// searchIndex holds the words of every section. The documentation is small enough to scan for each query.
type searchIndex []indexedSection

type indexedSection struct {
	page                 *page
	section              section
	title, heading, text string // as returned by normalize
}

func newSearchIndex(pages []*page) (index searchIndex) {
	for _, p := range pages {
		title := normalize(p.Title + " " + p.Label)
		for _, s := range p.Sections {
			indexed := indexedSection{p, s, title, normalize(s.Heading), normalize(s.text)}
			if s.Level == 1 {
				indexed.heading = title
				indexed.text += normalize(p.Summary)
			}
			index = append(index, indexed)
		}
	}
	return index
}

// normalize returns the words of text in lower case, with a space before and after each. Searching the result for
// " word" finds all words with that prefix.
func normalize(text string) string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsNumber(r)
	})
	return " " + strings.Join(words, " ") + " "
}

// searchTerms returns the word prefixes to look for. It drops filler words and plural endings, so that "how do I add
// machines" finds "Add a machine".
func searchTerms(query string) (terms []string) {
	const filler = " a an the to of in on for and or is are do does how what i my can with "
	for word := range strings.FieldsSeq(normalize(query)) {
		if strings.Contains(filler, " "+word+" ") {
			continue
		}
		if len(word) > 3 && word != "https" {
			word = strings.TrimSuffix(word, "s")
		}
		terms = append(terms, " "+word)
	}
	slices.Sort(terms)
	return slices.Compact(terms)
}

// search returns the highest-ranked sections that contain all words of the query. The result is never nil.
func (index searchIndex) search(query string) []searchResult {
	terms, phrase := searchTerms(query), normalize(query)
	type match struct {
		*indexedSection
		score float64
	}
	var matches []match
	for i := range index {
		if score := index[i].score(terms, phrase); score > 0 {
			matches = append(matches, match{&index[i], score})
		}
	}
	slices.SortStableFunc(matches, func(a, b match) int { return cmp.Compare(b.score, a.score) })
	results := []searchResult{}
	perPage := map[*page]int{}
	for _, m := range matches {
		perPage[m.page]++
		if perPage[m.page] > maxPerPage || len(results) == maxResults {
			continue
		}
		r := searchResult{Title: m.page.Title, URL: m.page.URL, Snippet: snippet(m.section.text, terms)}
		if m.section.Level > 1 {
			r.Section = m.section.Heading
			r.URL += "#" + m.section.Anchor
		}
		results = append(results, r)
	}
	return results
}

// score ranks matches in the page title highest, followed by matches in a heading and then matches in the text. It
// returns 0 if a term is missing.
func (s *indexedSection) score(terms []string, phrase string) (total float64) {
	inSection := false
	for _, term := range terms {
		score := float64(min(strings.Count(s.text, term), 4))
		if strings.Contains(s.heading, term) {
			// The shorter the heading, the more likely it is that the section is about this term.
			score += 8 + 8/float64(strings.Count(s.section.Heading, " ")+1)
			if s.section.Level == 1 {
				score += 5
			}
		}
		inSection = inSection || score > 0
		if strings.Contains(s.title, term) {
			score += 2
		}
		if score == 0 {
			return 0
		}
		total += score
	}
	if !inSection {
		return 0 // Title-only matches are already covered by the page's top section.
	}
	if len(terms) > 1 && strings.Contains(s.heading+s.text, phrase) {
		total += 8
	}
	if s.page.Parent != nil {
		total *= 0.8 // Rank guides above command pages, many of which have the same word in their titles.
	}
	return total
}

// snippet returns the first passage of text that contains as many terms as possible.
func snippet(text string, terms []string) string {
	words := strings.Fields(text)
	best, most := 0, 0
	// Only search the first two thirds of each candidate, so that some context follows the terms.
	const step, searched = snippetWords / 3, snippetWords * 2 / 3
	for start := 0; start < len(words) && most < len(terms); start += step {
		end := min(start+searched, len(words))
		passage := normalize(strings.Join(words[start:end], " "))
		if n := countTerms(passage, terms); n > most {
			best, most = start, n
		}
	}
	passage := strings.Join(words[best:min(best+snippetWords, len(words))], " ")
	if best > 0 {
		passage = "… " + passage
	}
	if best+snippetWords < len(words) {
		passage += " …"
	}
	return passage
}

func countTerms(normalized string, terms []string) (n int) {
	for _, term := range terms {
		if strings.Contains(normalized, term) {
			n++
		}
	}
	return n
}

// snippetWord is a word of a snippet on the results page.
type snippetWord struct {
	Text    string
	Matches bool
}

// Words splits the snippet so that the results page can mark the words that match the query.
func (r searchResult) Words(query string) (words []snippetWord) {
	terms := searchTerms(query)
	for word := range strings.FieldsSeq(r.Snippet) {
		words = append(words, snippetWord{word, countTerms(normalize(word), terms) > 0})
	}
	return words
}
