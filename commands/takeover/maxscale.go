package takeover

import (
	"context"
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/external"
)

// discardMaxScale is the name with which --discard confirms that MaxScale no longer changes the servers.
const discardMaxScale = "maxscale"

// refuseMaxScale returns an error if MaxScale monitors s, unless the operator has confirmed that it only routes.
// The monitor's settings cannot be seen from the server.
func refuseMaxScale(ctx context.Context, monitor *mysqlctl.Monitor, discard []string) error {
	sign, err := monitor.MaxScale(ctx)
	switch {
	case err != nil:
		return coded.Failed("read mysqld's sessions: %w", err)
	case sign == "" || discards(discard, discardMaxScale):
		return nil
	}
	return coded.Refused(coded.CodeOtherManager, "MaxScale monitors this server (%s), and its monitor may undo what ha does", sign).
		WithHint("nothing has changed: in every MaxScale, set these to false with `maxctrl alter monitor`: %s. Then run: ha takeover --discard %s",
			external.MaxScaleSettings, discardMaxScale)
}

// discards reports whether the values of --discard include name.
func discards(discard []string, name string) bool {
	return slices.ContainsFunc(discard, func(d string) bool { return strings.ReplaceAll(d, "-", "_") == name })
}
