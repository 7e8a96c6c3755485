package coded

import (
	"fmt"
	"strings"
)

// maxListed is how many items a message lists.
const maxListed = 5

// List formats items for a message. It shows the first five, followed by "and N more" if there are others.
func List[T fmt.Stringer](all []T) string {
	var names []string
	for _, item := range all[:min(len(all), maxListed)] {
		names = append(names, item.String())
	}
	if more := len(all) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, "; ")
}
