// This file compares only the names of schemas and tables, which is cheap enough to do periodically.

package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/mysqlctl"
	"ha/mysqlctl/ownschema"
)

// outlineTimeout is how long each server has to list its schemas.
const outlineTimeout = 5 * time.Second

// ErrLate means that a replica did not answer in time, usually because it is far behind.
var ErrLate = errors.New("the replica did not list its tables in time")

// Outline compares the names of a replica's tables with the primary's. It reads no rows, so it is cheap
// enough to repeat. lacks describes the schemas that are missing on the replica or have different tables
// there. extra describes the schemas that only the replica has. Both are empty if the servers match.
func Outline(ctx context.Context, primary string, own *mysqlctl.Tables, other Remote) (lacks, extra string, err error) {
	first, err := outline(ctx, own, other)
	if err != nil || len(first) == 0 {
		return "", "", err
	}
	if err := sleep(ctx, time.Second); err != nil { // a table may have been created during the comparison
		return "", "", err
	}
	again, err := outline(ctx, own, other)
	var missing, more []string
	for _, schema := range slices.Sorted(maps.Keys(again)) {
		switch d := again[schema]; {
		case d != first[schema]:
		case d.other == "":
			missing = append(missing, fmt.Sprintf("schema %s is on %s and not on %s", schema, primary, other.Name))
		case d.own == "":
			more = append(more, fmt.Sprintf("schema %s is on %s and not on the primary %s", schema, other.Name, primary))
		default:
			missing = append(missing, fmt.Sprintf("schema %s has different tables on %s than on %s", schema, other.Name, primary))
		}
	}
	return strings.Join(missing, "; "), strings.Join(more, "; "), err
}

// schemaSums holds a checksum of a schema's table names for each of two servers. A checksum is empty if that server lacks the schema.
type schemaSums struct{ own, other string }

// outline returns the schemas whose table names differ between the primary and a replica. It skips schemas that
// changed on the primary during the comparison.
func outline(ctx context.Context, own *mysqlctl.Tables, other Remote) (map[string]schemaSums, error) {
	before, changing, ask, err := ownSchemas(ctx, own)
	if err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, outlineTimeout)
	defer cancel()
	theirs, err := other.Ask(limited, ask, func() {})
	if err != nil && limited.Err() != nil {
		return nil, fmt.Errorf("%s: %w", other.Name, ErrLate)
	}
	shared := schemaSums{before.SharedSchema, cmp.Or(theirs.SharedSchema, before.SharedSchema)}
	if err != nil || maps.Equal(before.Definitions, theirs.Definitions) && shared.own == shared.other {
		return nil, err
	}
	after, _, _, err := ownSchemas(ctx, own)
	if err != nil {
		return nil, err
	}
	found := map[string]schemaSums{}
	check := func(schema string, sums schemaSums, ownAfter string) {
		if sums.own != sums.other && sums.own == ownAfter && !slices.Contains(changing, schema) {
			found[schema] = sums
		}
	}
	for _, schema := range realSchemas(before, theirs) {
		check(schema, schemaSums{before.Definitions[schema], theirs.Definitions[schema]}, after.Definitions[schema])
	}
	check(ownschema.Name, shared, after.SharedSchema)
	return found, nil
}

// ownSchemas lists the primary's schemas and those that are being changed. It also builds the request that makes
// a replica catch up and list its schemas.
func ownSchemas(ctx context.Context, own *mysqlctl.Tables) (schemas api.DataNote, changing []string, ask api.AskData, err error) {
	ctx, cancel := context.WithTimeout(ctx, outlineTimeout)
	defer cancel()
	r, err := own.Reader(ctx)
	if err != nil {
		return schemas, nil, ask, err
	}
	defer r.Close()
	ask.Schema = "*"
	if schemas, err = definitions(ctx, r, ask); err == nil {
		changing, err = r.Changing(ctx)
	}
	if err == nil {
		ask.Await, err = r.Executed(ctx)
	}
	return schemas, changing, ask, err
}
