package web

import (
	"embed"
	"net/http"
)

// page holds the static files of the status page.
//
//go:embed page
var page embed.FS

// pageParts lists the files that index.html loads.
var pageParts = []string{"page.css", "page.js", "words.js", "patch.js", "icon.svg"}

// pagePolicy is the status page's Content-Security-Policy. The page may load only its own files and query only its
// own agent, and its scripts may not insert strings as HTML.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

func pageFile(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", pagePolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-store") // after an upgrade all files must come from the same release
		http.ServeFileFS(w, r, page, "page/"+name)
	}
}
