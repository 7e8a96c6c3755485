// Package manual reads the sections and code blocks of the documentation, for tests that follow it. Start with [Read].
package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"ha/internal/fsutil"
)

// Path resolves a path from the top of the repository, which must contain the working directory.
func Path(name string) string {
	dir, err := os.Getwd()
	for ; err == nil && dir != "/"; dir = filepath.Dir(dir) {
		if fsutil.Exists(filepath.Join(dir, "go.mod")) {
			return filepath.Join(dir, name)
		}
	}
	return name
}

// Text is Markdown: a page, or a part of one.
type Text string

// Read returns a page, such as "docs/start/install.md", or its section with a title if that is not empty.
func Read(page, title string) (Text, error) {
	text, err := os.ReadFile(Path(page))
	if err != nil || title == "" {
		return Text(text), err
	}
	for _, s := range Text(text).Sections() {
		if s.Title == title {
			return s.Text, nil
		}
	}
	return "", fmt.Errorf("%s has no section %q", page, title)
}

// Section is the text from a heading to the next one of the same or a higher level.
type Section struct {
	Title string
	Text
}

var (
	heading = regexp.MustCompile(`(?m)^(##+) (.*)\n`)
	fence   = regexp.MustCompile("(?ms)^ *```([a-z]*)\n(.*?)^ *```$")
)

// Sections returns the sections of all levels below the page's title.
func (t Text) Sections() (all []Section) {
	for _, at := range heading.FindAllStringSubmatchIndex(string(t), -1) {
		next := regexp.MustCompile(fmt.Sprintf(`(?m)^#{2,%d} `, at[3]-at[2]))
		all = append(all, Section{string(t[at[4]:at[5]]), Text(next.Split(string(t[at[1]:]), 2)[0])})
	}
	return all
}

// Block is a fenced code block.
type Block struct {
	Language string
	Code     string // ends with a newline
	Prose    string // the text between the previous block and this one
}

// Intro returns the paragraph before the block.
func (b Block) Intro() string {
	paragraphs := strings.Split(strings.TrimSpace(b.Prose), "\n\n")
	return paragraphs[len(paragraphs)-1]
}

// Blocks returns the code blocks, and the text after the last one.
func (t Text) Blocks() (all []Block, rest string) {
	text, end := string(t), 0
	for _, at := range fence.FindAllStringSubmatchIndex(text, -1) {
		all = append(all, Block{Language: text[at[2]:at[3]], Code: text[at[4]:at[5]], Prose: text[end:at[0]]})
		end = at[1]
	}
	return all, text[end:]
}

// Code returns the contents of the code blocks in a language, which may be empty.
func (t Text) Code(language string) (all []string) {
	blocks, _ := t.Blocks()
	for _, b := range blocks {
		if b.Language == language {
			all = append(all, b.Code)
		}
	}
	return all
}
