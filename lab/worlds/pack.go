package worlds

import (
	"math/rand/v2"
	"slices"
)

// pack randomly groups settings into worlds of at most size. Settings that set the same variable
// or are marked Alone never share a world.
func pack(all []Setting, size int, r *rand.Rand) [][]Setting {
	var out [][]Setting
	for _, i := range r.Perm(len(all)) {
		s := all[i]
		at := slices.IndexFunc(out, func(w []Setting) bool {
			return len(w) < size && !slices.ContainsFunc(w, s.touches)
		})
		if at < 0 {
			at, out = len(out), append(out, nil)
		}
		out[at] = append(out[at], s)
	}
	return out
}

// shrink reduces a failing set of settings to a minimal one that still fails. It tries halves
// first, so finding one setting among 16 takes 4 to 8 worlds.
func shrink(guilty []Setting, fails func([]Setting) bool) []Setting {
	for parts := 2; len(guilty) > 1; {
		smaller := false
		chunks := slices.Collect(slices.Chunk(guilty, (len(guilty)+parts-1)/parts))
		for _, c := range chunks {
			if fails(c) {
				guilty = c
				parts = 2
				smaller = true
				break
			}
		}
		// With two chunks, each is the other's complement.
		for i := 0; !smaller && len(chunks) > 2 && i < len(chunks); i++ {
			if rest := slices.Concat(append(slices.Clone(chunks[:i]), chunks[i+1:]...)...); fails(rest) {
				guilty = rest
				parts = max(parts-1, 2)
				smaller = true
			}
		}
		if smaller {
			continue
		}
		if parts >= len(guilty) {
			break
		}
		parts = min(2*parts, len(guilty))
	}
	return guilty
}
