package gtid

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// space lists the white space that MySQL skips in a GTID set. strings.TrimSpace would also skip Unicode spaces.
const space = " \t\n\v\f\r"

const (
	uuidLength   = 36
	maxTagLength = 32
)

// Parse parses a GTID set as MySQL prints it or as an operator types it. It accepts
// white space, upper case and extra commas. Intervals may be in any order, and may
// overlap or repeat. "" is the empty set. The intervals after a tag belong to that
// tag, up to the next tag or UUID. It also accepts domain GTIDs in the forms that [Set.String] writes.
//
// The error names the offending part. Parse rejects some input that MySQL accepts,
// because a set that is silently smaller than intended can lose transactions:
//
//   - reversed intervals such as 5-3, which MySQL reads as empty
//   - a UUID or tag without intervals, which MySQL reads as the empty set
//   - numbers with leading zeros, which are decimal in 9.7 but octal in earlier 8.x
//   - UUIDs in braces or without dashes, which 9.7 accepts and earlier servers do not
//
// No server prints any of these.
func Parse(s string) (Set, error) {
	found := make(map[origin][]interval)
	for group := range strings.SplitSeq(s, ",") {
		group = strings.Trim(group, space)
		if group == "" {
			continue
		}
		if err := parseGroup(group, found); err != nil {
			return Set{}, fmt.Errorf("gtid: %w", err)
		}
	}
	if len(found) == 0 {
		return Set{}, nil
	}
	sources := make([]source, 0, len(found))
	for from, ivs := range found {
		sources = append(sources, source{from, normalise(ivs)})
	}
	slices.SortFunc(sources, func(a, b source) int { return compareOrigin(a.origin, b.origin) })
	return Set{sources}, nil
}

// MustParse is Parse for tests and constants: it panics where Parse fails.
func MustParse(s string) Set {
	set, err := Parse(s)
	if err != nil {
		panic(err)
	}
	return set
}

// parseGroup parses the part of a set for one UUID, such as "uuid:1-5:7:tag_a:1", and adds it to found.
func parseGroup(group string, found map[origin][]interval) error {
	uuid, rest, ok := strings.Cut(group, ":")
	if !ok && domainGroup.MatchString(group) {
		return parseDomainGroup(domainGroup.FindStringSubmatch(group), found)
	}
	uuid = strings.ToLower(strings.TrimRight(uuid, space))
	if !isUUID(uuid) {
		return fmt.Errorf("%s is not a server uuid (want 8-4-4-4-12 hexadecimal digits)", quote(uuid))
	}
	if !ok {
		return fmt.Errorf("no intervals after uuid %s (want transaction numbers, such as :1-5)", quote(uuid))
	}
	from := origin{uuid: uuid}
	var ivs []interval // the intervals parsed so far for the current tag
	for part := range strings.SplitSeq(rest, ":") {
		part = strings.Trim(part, space)
		if !startsTag(part) {
			iv, err := parseInterval(part)
			if err != nil {
				return fmt.Errorf("%s of uuid %s: %w", quote(part), uuid, err)
			}
			ivs = append(ivs, iv)
			continue
		}
		tag := strings.ToLower(part)
		if !isTag(tag) {
			return fmt.Errorf("%s of uuid %s is not a tag (want a letter or _, then letters, digits or _, 32 at most)", quote(part), uuid)
		}
		if from.tag != "" && len(ivs) == 0 {
			return fmt.Errorf("no intervals after tag %s of uuid %s (want transaction numbers, such as :1-5)", quote(from.tag), uuid)
		}
		if len(ivs) > 0 {
			found[from] = append(found[from], ivs...)
		}
		from.tag, ivs = tag, nil
	}
	if len(ivs) == 0 {
		return fmt.Errorf("no intervals after tag %s of uuid %s (want transaction numbers, such as :1-5)", quote(from.tag), uuid)
	}
	found[from] = append(found[from], ivs...)
	return nil
}

func parseInterval(s string) (interval, error) {
	from, to, isRange := strings.Cut(s, "-")
	first, err := parseNumber(strings.TrimRight(from, space))
	if err != nil {
		return interval{}, err
	}
	if !isRange {
		return interval{first, first}, nil
	}
	last, err := parseNumber(strings.TrimLeft(to, space))
	if err != nil {
		return interval{}, err
	}
	if first > last {
		return interval{}, errors.New("the interval ends before it starts")
	}
	return interval{first, last}, nil
}

func parseNumber(s string) (uint64, error) {
	if s == "" || s[0] < '1' || s[0] > '9' {
		return 0, errors.New("a GTID number must be a positive decimal integer without a sign or leading zeros")
	}
	// With an explicit base, ParseUint accepts only digits: no sign, no underscore.
	n, err := strconv.ParseUint(s, 10, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		return 0, errors.New("a GTID number may contain only decimal digits")
	}
	if err != nil || n > maxNumber {
		return 0, fmt.Errorf("the number is too large: the greatest GTID number is %d", uint64(maxNumber))
	}
	return n, nil
}

// isUUID reports whether its argument is a lower-case UUID.
func isUUID(s string) bool {
	if len(s) != uuidLength {
		return false
	}
	for i := range len(s) {
		switch c := s[i]; i {
		case 8, 13, 18, 23:
			if c != '-' {
				return false
			}
		default:
			if (c < '0' || c > '9') && (c < 'a' || c > 'f') {
				return false
			}
		}
	}
	return true
}

func startsTag(s string) bool {
	return s != "" && (s[0] == '_' || s[0] >= 'a' && s[0] <= 'z' || s[0] >= 'A' && s[0] <= 'Z')
}

// isTag reports whether its argument is a lower-case tag.
func isTag(s string) bool {
	if len(s) > maxTagLength || !startsTag(s) {
		return false
	}
	for i := range len(s) {
		if c := s[i]; c != '_' && (c < 'a' || c > 'z') && (c < '0' || c > '9') {
			return false
		}
	}
	return true
}

// quote quotes input for an error message. It shortens the input, which may be a whole file passed by mistake.
func quote(s string) string {
	if len(s) > 60 {
		s = s[:60] + "..."
	}
	return strconv.Quote(s)
}
