package destination

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"

	"loggia/gallery"
)

const (
	// maxMessage is the length of a chat message in bytes. Discord has the lowest limit, at 2,000 characters.
	maxMessage = 2000
	// maxDetail is the length of an event's text before defuse, which makes it at most 4 times as long. One line
	// therefore always fits into a message.
	maxDetail = 450
	// lineOverhead covers the markup of a line, and restLength the line that counts the omitted events.
	lineOverhead = len(": ``\n")
	restLength   = 80
)

// chatLine describes one event. Only the detail has words of users and hosts.
type chatLine struct {
	label, detail string
	failed        bool
}

// chatLines describes as many events as fit into a message. rest counts the others, and is empty if there are none.
func chatLines(events []gallery.Event) (lines []chatLine, rest string) {
	space := maxMessage - restLength
	for i, e := range events {
		line := chatLine{label: labelOf(e), detail: defuse(detailOf(e)), failed: e.Status == gallery.EventFailed}
		space -= len(line.label) + len(line.detail) + lineOverhead
		if space < 0 {
			return lines, fmt.Sprintf("Events that are not shown: %d. To list them, run: loggia activity", len(events)-i)
		}
		lines = append(lines, line)
	}
	return lines, ""
}

func labelOf(e gallery.Event) string {
	switch {
	case e.Operation == gallery.AlertProblemOpened:
		return "Problem"
	case e.Operation == gallery.AlertProblemResolved, e.Operation == gallery.AlertReplicationRecovered:
		return "Resolved"
	case e.Status == gallery.EventFailed:
		return "Failed"
	case e.Operation == gallery.AlertRolloutAborted:
		return "Aborted"
	case e.Status == gallery.EventAccepted:
		return "Accepted"
	}
	return "Succeeded"
}

// detailOf describes an event. It includes the time, because a delivery can be late.
func detailOf(e gallery.Event) string {
	text := e.Note
	if e.Category != gallery.CategoryAlert {
		resource := e.Resource
		if _, inProvider, found := strings.Cut(resource, "/providers/"); found {
			_, resource, _ = strings.Cut(inProvider, "/")
		}
		text = strings.TrimPrefix(e.Operation, e.Provider()+"/") + " on " + resource
		if caller := cmp.Or(e.CallerName, e.Caller); caller != "" {
			text += " by " + caller
		}
		if notes := strings.Trim(e.Code+"; "+e.Note, "; "); notes != "" {
			text += ": " + notes
		}
	}
	text = e.Time.UTC().Format(time.DateTime) + " UTC " + text
	if len(text) > maxDetail {
		text = strings.ToValidUTF8(text[:maxDetail], "") + "..."
	}
	return text
}

// markup replaces the characters that start mentions, links, entities and date macros, or that end a code span.
var markup = strings.NewReplacer("@", "(at)", "&", "+", "<", "(", ">", ")", "[", "(", "]", ")", "{", "(", "}", ")",
	"`", "'", `\`, "/")

// These match what some services turn into a link even inside a code span.
var (
	schemeColon = regexp.MustCompile(`(?i)(mailto|tel|sms|sip|callto|xmpp):([^\s(])|:(/)`)
	domainDot   = regexp.MustCompile(`[.。．｡](\pL)`)
	addressDot  = regexp.MustCompile(`(\d+\.\d+\.\d+)\.(\d)`)
)

// defuse returns a text in which no chat service finds a mention, a link, a line break or the end of a code span.
// Domain names and IP addresses stay readable as example[.]org and 10.0.0[.]1.
func defuse(text string) string {
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, markup.Replace(strings.ToValidUTF8(text, "?")))
	text = schemeColon.ReplaceAllString(text, "$1[:]$2$3")
	text = domainDot.ReplaceAllString(text, "[.]$1")
	return addressDot.ReplaceAllString(text, "$1[.]$2")
}

// textMessage is the body for Slack and the services that imitate it. Google Chat refuses other members.
type textMessage struct {
	Text string `json:"text"`
}

func newTextMessage(events []gallery.Event) textMessage {
	lines, rest := chatLines(events)
	var text strings.Builder
	for _, line := range lines {
		fmt.Fprintf(&text, "%s: `%s`\n", line.label, line.detail)
	}
	return textMessage{Text: strings.TrimSpace(text.String() + rest)}
}

// teamsMessage is the body for a webhook of Microsoft Teams: a message with one Adaptive Card.
type teamsMessage struct {
	Type        string            `json:"type"`
	Attachments []teamsAttachment `json:"attachments"`
}

type teamsAttachment struct {
	ContentType string       `json:"contentType"`
	ContentURL  *string      `json:"contentUrl"` // always null
	Content     adaptiveCard `json:"content"`
}

type adaptiveCard struct {
	Schema  string          `json:"$schema"`
	Type    string          `json:"type"`
	Version string          `json:"version"`
	Body    []richTextBlock `json:"body"`
}

// richTextBlock is a paragraph. Unlike a TextBlock, it does not interpret Markdown.
type richTextBlock struct {
	Type    string    `json:"type"`
	Inlines []textRun `json:"inlines"`
}

type textRun struct {
	Type   string `json:"type"`
	Text   string `json:"text"`
	Weight string `json:"weight,omitempty"`
	Color  string `json:"color,omitempty"`
}

func newTeamsMessage(events []gallery.Event) teamsMessage {
	card := adaptiveCard{Schema: "http://adaptivecards.io/schemas/adaptive-card.json", Type: "AdaptiveCard", Version: "1.2"}
	addParagraph := func(runs ...textRun) { card.Body = append(card.Body, richTextBlock{"RichTextBlock", runs}) }
	lines, rest := chatLines(events)
	for _, line := range lines {
		label := textRun{Type: "TextRun", Text: line.label + ": ", Weight: "bolder"}
		if line.failed {
			label.Color = "attention"
		}
		addParagraph(label, textRun{Type: "TextRun", Text: line.detail})
	}
	if rest != "" {
		addParagraph(textRun{Type: "TextRun", Text: rest})
	}
	return teamsMessage{
		Type:        "message",
		Attachments: []teamsAttachment{{ContentType: "application/vnd.microsoft.card.adaptive", Content: card}},
	}
}
