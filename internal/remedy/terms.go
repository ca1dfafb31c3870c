package remedy

// The settings. Each term needs words in the SDK.
const (
	Address           Term = "--address"
	AsIs              Term = "--as-is"
	Base              Term = "--base"
	Checksum          Term = "--checksum"
	Compress          Term = "--compress"
	Context           Term = "--context"
	DataDisk          Term = "--data-disk"
	EncryptionSet     Term = "--encryption-set"
	ExcludeFromLatest Term = "--exclude-from-latest"
	FailIfExists      Term = "--fail-if-exists"
	Force             Term = "--force"
	Format            Term = "--format"
	FromDescriptor    Term = "--from-descriptor"
	Location          Term = "--location"
	Member            Term = "--member"
	Mode              Term = "--mode"
	NoDefaults        Term = "--no-defaults"
	Output            Term = "--output"
	Priority          Term = "--priority"
	Regions           Term = "--regions"
	RoundUp           Term = "--round-up"
	Seed              Term = "--seed"
	SHA256            Term = "--sha256"
	SignedAs          Term = "--signed-as"
	Subscription      Term = "--subscription"
	Tag               Term = "--tag"
	Token             Term = "--token"
	TokenFile         Term = "--token-file"
	VerifyKey         Term = "--verify-key"
)

// The steps that a program takes in its own way. Advice for an operator names a command in plain text.
const (
	ChooseDefinition Term = "omit the flag, and choose the settings with loggia image create"
	CreateDefinition Term = "loggia image create %s --os-type %s --generation %s"
	UpdateVersion    Term = "loggia version update"
	DeleteVersion    Term = "loggia version delete"
	UndoRevocation   Term = "run loggia version revoke --undo"
	AddDataDisk      Term = "--data-disk LUN=FILE"
	ChooseContext    Term = "see loggia context --help"
	PullWithoutSync  Term = "`loggia pull --no-sync`"
	RedirectOutput   Term = "redirect the output of `loggia pull -o -`"
	ChooseFormat     Term = "--format %s"
)
