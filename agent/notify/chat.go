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
	// googleMarkup replaces angle brackets with similar characters, because Google Chat has no way to escape them.
	googleMarkup = strings.NewReplacer("<", "‹", ">", "›")
)

// webhookBody returns the JSON to post to a webhook. Only the "text" field is escaped, because chat services display it.
func webhookBody(m Message, to *url.URL) ([]byte, error) {
	if strings.EqualFold(to.Hostname(), googleChat) {
		return json.Marshal(map[string]string{"text": googleMarkup.Replace(m.Text)})
	}
	m.Text = slackMarkup.Replace(m.Text)
	return m.document()
}

// rowValues match the user data that MySQL quotes in error messages. A value may itself contain quotes, so each
// pattern matches as much as possible, up to the end of a truncated message.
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
