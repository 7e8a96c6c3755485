package manual

import (
	"slices"
	"testing"
)

func TestSectionsAndBlocks(t *testing.T) {
	const page Text = "# Page\n## One\nFirst.\n\nOn db1:\n\n```\n# comment\nls\n```\n### Detail\n  ```toml\n  a = 1\n  ```\nDone.\n## Two\n"
	sections := page.Sections()
	if len(sections) != 3 || sections[1].Title != "Detail" || sections[2].Text != "" {
		t.Fatalf("sections: %q", sections)
	}
	blocks, rest := sections[0].Blocks()
	if len(blocks) != 2 || blocks[0].Intro() != "On db1:" || blocks[0].Code != "# comment\nls\n" || rest != "\nDone.\n" {
		t.Errorf("blocks: %q, then %q", blocks, rest)
	}
	if got := page.Code("toml"); !slices.Equal(got, []string{"  a = 1\n"}) {
		t.Errorf("TOML: %q", got)
	}
	if _, err := Read("README.md", "No such section"); err == nil {
		t.Error("a missing section is no error")
	}
}
