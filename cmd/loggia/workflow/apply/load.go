package apply

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"loggia/internal/clierr"
	"loggia/internal/strictyaml"
	"loggia/internal/textinput"
)

// Limits of one run, over all its files.
const (
	maxFiles     = 10_000
	maxResources = 200_000
)

// Declaration holds the validated contents of some files.
type Declaration struct {
	Subscription string // empty if no file names one

	resources      []resource
	index          map[address]int      // into resources, by key
	roleLists      map[address]roleList // by the key of their kind and scope
	subscriptionAt strictyaml.Position
	problems       []error
	warnings       []string
	brokenLinks    []string // in directories; each may have led to files
}

// Load reads and validates files. A path may be a directory, whose .yaml and .yml files are read recursively, or "-"
// for stdin. All errors are usage errors.
func Load(paths []string, stdin io.Reader) (*Declaration, error) {
	d := &Declaration{index: map[address]int{}}
	files, err := d.listFiles(paths)
	if err != nil {
		return nil, clierr.Usage(err)
	}

	var all [][]resource // by file; counted before the costly validation
	distinct := map[address]bool{}
	for _, name := range files {
		var text []byte
		if name == "-" {
			name = "stdin"
			text, err = io.ReadAll(io.LimitReader(stdin, textinput.MaxFileSize+1))
		} else {
			text, err = textinput.ReadFile(name)
		}
		if err != nil {
			return nil, clierr.Usage(err)
		}

		resources := d.decode(name, text)
		for _, r := range resources {
			distinct[r.key()] = true
			if len(distinct) > maxResources {
				return nil, clierr.Usagef("%s: the files declare more than %d resources; apply them in parts", name, maxResources)
			}
		}
		all = append(all, resources)
	}

	if err := checkCounts(all); err != nil {
		return nil, clierr.Usage(err)
	}
	for _, resources := range all {
		d.addFile(resources)
	}
	switch {
	case len(d.problems) > 0:
		return nil, clierr.Usage(joinProblems(d.problems))
	case len(d.resources) == 0 && !d.namesPrincipals(): // such as the output of a command that failed
		return nil, clierr.Usagef("%s: declares nothing; loggia export prints a file to start from", strings.Join(paths, ", "))
	}
	return d, nil
}

// listFiles skips hidden files and directories, such as .github, unless they are named.
func (d *Declaration) listFiles(paths []string) (files []string, err error) {
	for _, root := range paths {
		if info, err := os.Stat(root); root == "-" || err != nil || !info.IsDir() {
			files = append(files, root)
			continue
		}

		before := len(files)
		err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return fmt.Errorf("%s: %w", root, err)
			}
			hidden := path != "." && strings.HasPrefix(entry.Name(), ".")
			switch extension := strings.ToLower(filepath.Ext(path)); {
			case hidden && entry.IsDir():
				return fs.SkipDir
			case !hidden && !entry.IsDir() && (extension == ".yaml" || extension == ".yml"):
				files = append(files, filepath.Join(root, path))
			case !hidden && entry.Type() == fs.ModeSymlink: // --prune would delete what a skipped directory declares
				if target, err := os.Stat(filepath.Join(root, path)); err == nil && target.IsDir() {
					return fmt.Errorf("%s is a link to a directory, which is not followed; name the files and directories "+
						"with one -f each", filepath.Join(root, path))
				} else if err != nil {
					d.brokenLinks = append(d.brokenLinks, filepath.Join(root, path))
					d.warnings = append(d.warnings, filepath.Join(root, path)+" is skipped: it is a link whose target cannot be read")
				}
			}
			if len(files) > maxFiles {
				return fmt.Errorf("%s: more than %d YAML files", root, maxFiles)
			}
			return nil
		})

		if err == nil && len(files) == before {
			err = errors.New(root + ": contains no .yaml or .yml files")
		}
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// decode returns the resources of a file, not yet validated.
func (d *Declaration) decode(name string, text []byte) []resource {
	var f File
	root, err := strictyaml.Decode(name, text, &f)
	if err != nil {
		d.problems = append(d.problems, err)
		return nil
	}
	d.warnings = append(d.warnings, root.Warnings()...)
	switch at := root.At("subscription"); {
	case d.Subscription == "":
		d.Subscription = f.Subscription
		d.subscriptionAt = at
	case f.Subscription != "" && !strings.EqualFold(f.Subscription, d.Subscription):
		d.problems = append(d.problems, at.Errorf("%.80q differs from the subscription at %s; apply each subscription "+
			"separately", f.Subscription, d.subscriptionAt))
	}
	resources := flatten(&f, root)
	d.addRoleLists(&f, root)
	d.checkBlankSubscription(root.At("subscription"), resources)
	if len(resources)+len(f.Assignments)+len(f.ClusterAssignments) == 0 && f.Subscription == "" {
		d.warnings = append(d.warnings, name+" declares nothing")
	}
	return resources
}

// checkBlankSubscription refuses a key without a value if the file would then grant access in whichever subscription is
// selected.
func (d *Declaration) checkBlankSubscription(at strictyaml.Position, resources []resource) {
	if !at.Blank() {
		return
	}
	grants := func(r resource) bool {
		switch r.kind {
		case kindAssignment, kindRole, kindPrincipal, kindFeed:
			return true
		}
		return r.kind == kindSharing && !isDefault(r.settings)
	}
	problem := at.Errorf("is empty; give it a value, or remove the key to use the selected subscription")
	if slices.ContainsFunc(resources, grants) {
		d.problems = append(d.problems, problem)
	} else {
		d.warnings = append(d.warnings, problem.Error())
	}
}

func (d *Declaration) addFile(resources []resource) {
	seen := map[address]bool{}
	for _, r := range resources {
		if len(d.problems) > maxProblems {
			return
		}
		if err := normalize(r.address, r.settings); err != nil {
			d.problems = append(d.problems, r.problem(err))
		}
		d.add(r, seen[r.key()])
		seen[r.key()] = true
	}
}

// add lets several files name a gallery or a resource group, if at most one of them gives its settings.
func (d *Declaration) add(r resource, sameFile bool) {
	i, repeated := d.index[r.key()]
	mayRepeat := r.kind.partOfParent() || !sameFile && (r.kind == kindGallery || r.kind == kindGroup)
	switch {
	case !repeated:
		d.index[r.key()] = len(d.resources)
		d.resources = append(d.resources, r)
	case mayRepeat && isDefault(r.settings):
	case mayRepeat && isDefault(d.resources[i].settings):
		d.resources[i] = r
	default:
		d.problems = append(d.problems, r.position.Errorf("%s is also declared at %s; keep its settings in one place",
			r.address, d.resources[i].position))
	}
}

func isDefault(s settings) bool { return len(compare(blank(s), s)) == 0 }

// find returns the declared settings of a resource, or nil.
func (d *Declaration) find(a address) settings {
	if i, ok := d.index[a.key()]; ok {
		return d.resources[i].settings
	}
	return nil
}
