package api

// ZoneOutlook predicts what would happen if all hosts of a zone were lost now.
type ZoneOutlook struct {
	Zone  string   `json:"zone"`
	Nodes []string `json:"nodes"`
	// Survived is true if writes would continue without an operator's help, and no acknowledged row would be lost.
	Survived bool `json:"survived"`
	// RowsAtRisk is true if some acknowledged rows may exist only in this zone.
	RowsAtRisk bool     `json:"rows_at_risk"`
	Next       []string `json:"next,omitempty"` // the candidates for promotion, if the primary is in this zone
	Not        string   `json:"not,omitempty"`  // why the loss would not be survived
	Do         string   `json:"do,omitempty"`   // what the operator can add or change so that it would be
}
