#!/usr/bin/env bash
# Renders the README and the manual with mdBook as a static site that works from a folder. It fails on a broken link.
#
#   site.sh DIRECTORY     (which is replaced)
set -euo pipefail
to=${1:?usage: site.sh DIRECTORY}
repo=$(cd "$(dirname "$0")/.." && pwd)
mdbook=$("$repo/scripts/conda.sh" mdbook=0.5.2)/mdbook
book=$(mktemp -d)
trap 'rm -rf "$book"' EXIT
"$repo/packaging/manual.sh" "$book/src"

# The default preprocessors would rename each README.md, which breaks the links to it, and would expand {{...}} in examples.
cat >"$book/book.toml" <<'TOML'
[book]
title = "Loggia"
language = "en"

[build]
create-missing = false
use-default-preprocessors = false

[output.html]
no-section-label = true
smart-punctuation = false
print.enable = false
additional-css = ["tables.css"]
search.use-boolean-and = true
search.chapter."CHANGELOG.md".enable = false
TOML

# The theme's column is too narrow for the reference tables, and it hides what does not fit.
cat >"$book/tables.css" <<'CSS'
:root { --content-max-width: 1000px; }
table { margin: 0; }
table td, table thead th { padding: 3px 10px; }
table td:not(:first-child) code, table td:last-child { overflow-wrap: anywhere; }
table td:first-child code { display: inline-block; width: max-content; max-width: 34em; overflow-wrap: anywhere; }
table td:last-child { min-width: 7em; }
table td:has(code) { min-width: 9em; }
CSS

# The navigation has the sections and links of docs/README.md. An index in a subdirectory adds the pages beside it.
(cd "$book/src" && perl -e '
  sub slurp { local (@ARGV, $/) = @_; <> }
  print "[Loggia](README.md)\n[Contents](docs/README.md)\n";
  for (split /^(?=## )/m, slurp "docs/README.md") {
    /^## (.*)/ or next;
    print "\n# $1\n\n";
    while (/\[([^]]+)\]\(([^)#]+\.md)\)/g) {
      my ($title, $page) = ("$1", "docs/$2" =~ s{docs/\.\./}{}r);
      print "- [$title]($page)\n" unless $listed{$page}++;
      $page =~ m{(.*/)README\.md$} or next;
      print "  - [", (slurp($_) =~ /^# (.*)/m)[0], "]($_)\n" for grep { $_ ne $page } sort glob "$1*.md";
    }
  }
  print "\n---\n\n[Changelog](CHANGELOG.md)\n[Security policy](SECURITY.md)\n"' >SUMMARY.md)
MDBOOK_LOG=warn "$mdbook" build "$book"

# Every page must have a title. Every relative link must lead to a file, and to an id in it. The page for missing files has absolute links.
(cd "$book/book" && find . -name '*.html' ! -name 404.html -print0 | xargs -0 perl -0ne '
  sub ids { my $file = shift; $ids{$file} //= do { open my $in, "<", $file; +{ map { $_ => 1 } <$in> =~ /\bid="([^"]*)"/g } } }
  (my $dir = $ARGV) =~ s{[^/]*$}{};
  if (m{<title> *- }) { warn "$ARGV: no title\n"; $broken = 1 }
  for my $link (/<(?:a|img|link|script)\b[^>]*\b(?:href|src)="([^":]+)"/g) {
    my ($path, $id) = split /#/, $link, 2;
    my $file = length $path ? "$dir$path" : $ARGV;
    next if -e $file && (!length $id || ids($file)->{$id});
    warn "$ARGV: broken link $link\n";
    $broken = 1;
  }
  END { $? = 1 if $broken }')

rm -rf "$to"
mkdir -p "$(dirname "$to")"
mv "$book/book" "$to"
