package boot

import (
	"regexp"
	"strings"
)

// bootMessage matches the start of a message of the kernel, an init system or cloud-init.
const bootMessage = `(\[|<\d+>|ci-info|[Cc]loud-init|\* |(Start|Stopp|Mount|Finish|Reach)(ing|ed) )`

// indentedMessage matches the start of a line of systemd that has spaces in place of a status, such as "[  OK  ]".
const indentedMessage = ` {4,}[A-Z][a-z]+ing `

var (
	// notAPrompt matches messages of login(1) and of init scripts that contain "login:" but are not prompts.
	notAPrompt = regexp.MustCompile(`Last( \w+)? login:|(^| )(last|[Ss]tarting|[Ss]topping) login:`)
	// plainPrompt matches a line that is certainly a login prompt, so it needs no further checks.
	plainPrompt = regexp.MustCompile(`^(\S+ )?login:($| +(\[|<\d+>|ci-info)|` + indentedMessage + `)|login: \S+ \(automatic login\)`)
	// sharedPrompt matches a prompt that shares its line with other output: any text after it, or a boot message before it.
	sharedPrompt = regexp.MustCompile(`^[\w.()-]+ login: ?\S|^ *` + bootMessage + `(.*\S)? ?\blogin:($| *` + bootMessage + `|` +
		indentedMessage + `)`)
	// aboutLogin matches a message that has the shape of a sharedPrompt, but no host name before "login:" or a result
	// after it.
	aboutLogin = regexp.MustCompile(`(?i)(^| )(for|to|of|at|on|the|this|your|no|default|remote|root|user|console|serial|` +
		`password|automatic|failed|invalid|ssh|iscsi) login:|[(/_-]login:|` +
		`login: *(ok|done|fail|error|success|disabled|denied|not |no |can|pam_|(mon|tue|wed|thu|fri|sat|sun) )`)
)

// isLoginPrompt reports whether a line of the console holds the prompt of a getty. finished is false if the output has
// stopped before the end of the line. In that case, any text may come before the prompt.
func isLoginPrompt(text string, finished bool) bool {
	text = notAPrompt.ReplaceAllString(text, "")
	if plainPrompt.MatchString(text) {
		return true
	}
	awaitsInput := !finished && strings.HasSuffix(text, " login:")
	return (awaitsInput || sharedPrompt.MatchString(text)) && !aboutLogin.MatchString(text)
}
