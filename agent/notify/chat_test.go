package notify

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"ha/api"
)

func TestWebhookBody(t *testing.T) {
	const raw = "table <!channel> & <https://example.com|click> @here"
	for host, want := range map[string]string{
		"chat.example.com": "table &lt;!channel&gt; &amp; &lt;https://example.com|click&gt; @ here",
		googleChat:         "table ‹!channel› & ‹https://example.com|click› @here",
	} {
		body, err := webhookBody(Message{Text: raw, What: raw}, &url.URL{Scheme: "https", Host: host})
		var doc map[string]any
		if err != nil || json.Unmarshal(body, &doc) != nil || doc["text"] != want {
			t.Errorf("%s: %s, %v", host, body, err)
		}
		if host == googleChat && len(doc) != 1 || host != googleChat && doc["what"] != raw {
			t.Errorf("%s: %s", host, body)
		}
	}
}

func TestRowValuesAreNotSent(t *testing.T) {
	for text, want := range map[string]string{
		"Duplicate entry 'o'secret' for key 't.PRIMARY', Error_code: 1062":   "Duplicate entry '…' for key 't.PRIMARY', Error_code: 1062",
		"Duplicate entry 'secret that was cut":                               "Duplicate entry '…'",
		"Incorrect integer value: 'secret' for column 'c' at row 1":          "Incorrect integer value: '…' for column 'c' at row 1",
		"Default database: 'app'. Query: 'INSERT INTO t VALUES (''secret'')": "Default database: 'app'. Query: '…'",
		"n2 is silent": "n2 is silent",
	} {
		w, b, now := Watch{From: api.Warning}, Outbox{}, time.Now()
		w.Poll(now, []api.Issue{{Code: "HA-NOT-REPLICATING", Severity: api.Warning, Text: text}}, &b)
		w.Queue(now, &b, "n1")
		stored, _ := json.Marshal(b)
		if len(b.Waiting) != 1 || b.Waiting[0].What != want || strings.Contains(string(stored), "secret") {
			t.Errorf("%q: %s", text, stored)
		}
	}
}
