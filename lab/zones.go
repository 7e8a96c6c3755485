package lab

import (
	"fmt"
	"time"

	"ha/lab/hosts"
)

// InZone returns the names of a zone's hosts.
func (l *Lab) InZone(zone string) (names []string) {
	for _, h := range l.Hosts {
		if h.Zone == zone {
			names = append(names, h.Name)
		}
	}
	return names
}

// DelayZones delays each frame between two zones, but none within a zone. Clients are halfway between the zones. All
// hosts must be running. [Lab.Heal] removes the delay.
func (l *Lab) DelayZones(delay time.Duration) error {
	l.closeZoneRelays()
	l.zoneRelays = map[string]*relay{}
	for _, h := range l.Hosts {
		if l.zoneRelays[h.Zone] == nil {
			r := &relay{net: l.net}
			l.zoneRelays[h.Zone] = r
			if err := r.open(h.Zone); err != nil {
				return fmt.Errorf("relay of zone %s: %w", h.Zone, err)
			}
			r.start(delay/2, 0)
		}
		if err := l.net.Join(hosts.Cable(h.Name), "box-"+h.Zone); err != nil {
			return err
		}
	}
	return nil
}

func (l *Lab) closeZoneRelays() {
	for _, r := range l.zoneRelays {
		r.close()
	}
	l.zoneRelays = nil
}
