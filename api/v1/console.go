package v1

import "time"

// ConsoleLink logs one browser in to the web console, with the rights of the token that created it.
type ConsoleLink struct {
	URL     string    `json:"url"`
	Expires time.Time `json:"expires"`
}
