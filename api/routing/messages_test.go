package routing

import (
	"slices"
	"testing"
)

func TestCombinedSurveyCoversEveryRequest(t *testing.T) {
	for name, c := range map[string]struct{ first, second, want []uint32 }{
		"two lists": {[]uint32{1}, []uint32{2}, []uint32{1, 2}},
		"all first": {nil, []uint32{2}, nil},
		"all last":  {[]uint32{1}, nil, nil},
		"too many":  {make([]uint32, maxListed), []uint32{2}, nil},
	} {
		var r SurveyRequest
		r.Add(SurveyRequest{1, c.first})
		r.Add(SurveyRequest{2, c.second})
		if r.ID != 2 || !slices.Equal(r.Sessions, c.want) {
			t.Errorf("%s: %+v", name, r)
		}
	}
}
