package notify

import (
	"encoding/json"
	"net/url"
	"regexp"
	"strings"
)

// googleChat is the host of Google Chat's webhooks, which refuse unknown fields.
const googleChat = "chat.googleapis.com"

var (
	// slackMarkup escapes what Slack and Mattermost would read as a mention or a link.
	slackMarkup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "](", "] (",
		"@channel", "@ channel", "@here", "@ here", "@all", "@ all", "@everyone", "@ everyone")
	// googleMarkup replaces the brackets, because Google Chat documents no escape for them.
	googleMarkup = strings.NewReplacer("<", "‹", ">", "›")
)

// webhookBody returns what is posted to a webhook. Only the field text, which chats display, is escaped.
func webhookBody(m Message, to *url.URL) ([]byte, error) {
	if strings.EqualFold(to.Hostname(), googleChat) {
		return json.Marshal(map[string]string{"text": googleMarkup.Replace(m.Text)})
	}
	m.Text = slackMarkup.Replace(m.Text)
	return m.document()
}

// rowValues match the places where MySQL's errors quote user data. Values may contain quotes, so each
// match is as long as possible, and runs to the end of a text that was cut short.
var rowValues = []*regexp.Regexp{
	regexp.MustCompile(`(?s)(Duplicate entry )'(?:.*'( for key)|.*)`),
	regexp.MustCompile(`(?s)((?i:incorrect) \w+ value: )'(?:.*'( for column)|.*)`),
	regexp.MustCompile(`(?s)(Query: )'.*()`),
}

// withoutRowValues removes user data from a text that leaves the cluster.
func withoutRowValues(text string) string {
	for _, value := range rowValues {
		text = value.ReplaceAllString(text, "$1'…'$2")
	}
	return text
}
