package xtra

import (
	"slices"
	"testing"
)

func TestUnlinkTablespaces(t *testing.T) {
	dir := t.TempDir()
	put(t, dir, map[string]string{"shop/t.isl": "/disk/shop/t.ibd", "shop/t.ibd": "rows", "shop/u.ibd": "rows", ".saved/v.isl": ""})
	if names, err := UnlinkTablespaces(dir); err != nil || !slices.Equal(names, []string{"shop/t"}) || len(LinkedTablespaces(dir)) > 0 {
		t.Errorf("%v, %v; still linked: %v", names, err, LinkedTablespaces(dir))
	}
	put(t, dir, map[string]string{"shop/lost.isl": "/disk/shop/lost.ibd"})
	if _, err := UnlinkTablespaces(dir); err == nil {
		t.Error("a copy without the tablespace was accepted")
	}
}
