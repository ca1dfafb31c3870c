package connection

import (
	"cmp"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/contexts"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/clierr"
	"loggia/internal/remedy"
	"loggia/internal/textinput"
)

var ErrNoAddress = clierr.Usagef("address: none given; set LOGGIA_ADDRESS or %s, or %s",
	remedy.Address, remedy.ChooseContext)

// ApplyContext fills in the connection settings that flags and variables leave open. An address turns the current
// context off, so that its token never goes to another cluster.
func (s *Settings) ApplyContext() error {
	if s.contextApplied || s.contextName == "" && len(NodeURLs(s.Addresses)) > 0 {
		return nil
	}

	tokenVariable := param.Getenv("LOGGIA_TOKEN", "")
	switch {
	case s.chosen.Context != nil && s.contextName != "": // the variables may describe another cluster
		if s.chosen.Addresses == nil {
			s.Addresses = nil
		}
		if s.chosen.CACert == nil {
			s.CACert = ""
		}
		if s.chosen.TokenFile == nil {
			s.tokenFile = ""
		}
		tokenVariable = ""
		s.ignoreTokenVariable = true
	case s.chosen.Addresses != nil:
		return nil
	case len(s.Addresses) > 0:
		return clierr.Usagef("LOGGIA_CONTEXT and LOGGIA_ADDRESS are both set; unset one, or pass %s", remedy.Context)
	}

	file, err := contexts.Read()
	if err != nil {
		return err
	}
	name := cmp.Or(s.contextName, file.Current)
	if name == "" {
		return ErrNoAddress
	}
	saved, err := file.Find(name)
	if err != nil {
		return err
	}

	if len(s.Addresses) == 0 {
		s.Addresses = saved.Addresses
		s.contextName = name
		s.saved = &saved
	}
	s.CACert = cmp.Or(s.CACert, saved.CACert)
	if s.token == "" && s.tokenFile == "" && tokenVariable == "" {
		s.token = saved.Token
		s.tokenFile = saved.TokenFile
		s.tokenOfContext = s.token != "" || s.tokenFile != ""
	}

	if variablesOfOtherCluster(s.Addresses) {
		s.dropScopeVariables()
	}
	if s.Scope.Subscription == "" && s.chosen.Subscription == nil {
		s.Scope.Subscription = saved.Subscription
		if s.chosen.ResourceGroup == nil {
			s.Scope.ResourceGroup = cmp.Or(s.Scope.ResourceGroup, saved.ResourceGroup)
		}
	}

	s.contextApplied = true
	return nil
}

// variablesOfOtherCluster reports whether LOGGIA_ADDRESS is set and has none of the addresses. The other variables may then
// describe another cluster.
func variablesOfOtherCluster(addresses []string) bool {
	theirs := NodeURLs(textinput.List(param.Getenv("LOGGIA_ADDRESS", "")))
	return len(theirs) > 0 && !slices.ContainsFunc(NodeURLs(addresses), func(a string) bool { return slices.Contains(theirs, a) })
}

// dropScopeVariables removes from the scope what came from variables, and returns their names.
func (s *Settings) dropScopeVariables() []string {
	if s.Scope.FromID {
		return nil
	}
	return slices.Concat(dropVariable("LOGGIA_SUBSCRIPTION", &s.Scope.Subscription, s.chosen.Subscription),
		dropVariable("LOGGIA_RESOURCE_GROUP", &s.Scope.ResourceGroup, s.chosen.ResourceGroup))
}

// dropVariable clears a setting if its value came from its variable, and returns that variable's name.
func dropVariable(variable string, value, chosen *string) []string {
	if *value == "" || chosen != nil || *value != param.Getenv(variable, "") {
		return nil
	}
	*value = ""
	return []string{variable}
}

// ContextFromFlags validates the flags and variables, and returns them as a context to save.
func (s *Settings) ContextFromFlags() (saved contexts.Context, err error) {
	s.ignoreOtherCluster()
	saved = contexts.Context{Addresses: NodeURLs(s.Addresses), Subscription: s.Scope.Subscription, ResourceGroup: s.Scope.ResourceGroup}
	if saved.CACert, err = contexts.PermanentPath("--cacert", s.CACert); err != nil {
		return saved, err
	}
	cl, err := client.New(client.Options{Addresses: saved.Addresses, CACert: saved.CACert})
	if err != nil {
		return saved, err
	}
	cl.Close()
	if s.token != "" || s.tokenFile == "" {
		saved.Token = textinput.Trim(s.token)
		if saved.Token == "" && !s.ignoreTokenVariable {
			saved.Token = param.Getenv("LOGGIA_TOKEN", "")
		}
	} else if saved.TokenFile, err = contexts.PermanentPath("--token-file", s.tokenFile); err == nil {
		_, err = s.currentToken()
	}
	return saved, err
}

// ignoreOtherCluster keeps the variables of another cluster out of a new context, and says what it did.
func (s *Settings) ignoreOtherCluster() {
	if !variablesOfOtherCluster(s.Addresses) {
		if s.chosen.Subscription == nil && s.Scope.Subscription != "" {
			s.Log.Notef("note: the subscription %s comes from LOGGIA_SUBSCRIPTION", s.Scope.Subscription)
		}
		return
	}
	ignored := s.dropScopeVariables()
	if s.CACert == "" || s.CACert != param.Getenv("LOGGIA_CACERT", "") { // with the same CA, the token reaches only its nodes
		ignored = append(ignored, dropVariable("LOGGIA_TOKEN_FILE", &s.tokenFile, s.chosen.TokenFile)...)
		s.ignoreTokenVariable = true
		if s.token == "" && s.tokenFile == "" && param.Getenv("LOGGIA_TOKEN", "") != "" {
			ignored = append(ignored, "LOGGIA_TOKEN")
		}
	}
	if len(ignored) > 0 {
		s.Log.Notef("note: not saving %s, because LOGGIA_ADDRESS names other nodes; use flags to save these settings",
			strings.Join(ignored, ", "))
	}
}
