package api

import "testing"

func TestClonesHaveOneRepositoryName(t *testing.T) {
	for want, urls := range map[string][]string{
		"acme/shop": {"acme/shop", "git@example.com:acme/shop.git", "work:acme/shop", "https://example.com/acme/shop/",
			"ssh://git@ssh.example.com:443/acme/shop.GIT", "https://ci:token@example.com/acme/shop.git",
			"https://ci:to/k@en@example.com/acme/shop", "https://example.com/acme/shop.git?token=hush",
			"https://example.com/scm/acme/shop.git"},
		"acme/web/shop": {"git@ssh.dev.azure.com:v3/acme/web/shop", "https://acme@dev.azure.com/acme/web/_git/shop"},
		"srv/shop@2":    {"/srv/shop@2", "/srv/shop@2/.git", "file:///srv/shop@2.git"},
		"":              {"", "https://ci:token@example.com"},
	} {
		for _, url := range urls {
			if got := RepositoryName(url); got != want {
				t.Errorf("%s: got %q, want %q", url, got, want)
			}
		}
	}
}
