# Sourced by .ci/qualify: reads and writes the latest result of each section in the array "names".
results=.ci/results.tsv results_page=docs/reference/tested-with.md
block_start='<!-- make qualify -->' block_end='<!-- end of results -->'

# These sections read no document, so a change to documents alone keeps their results.
without_documents='lint|lint-web|apidiff|browser|simulation.*|mutation.*|linearizability|fuzz|faults|power|soak|bandwidth|images|devices'
without_documents+='|mounts|dotnet|emulated|providers|demo|demo-full'

# A result names a hash of its inputs, since its commit may be rebased, or missing from a shallow clone.
tracked_files() { git ls-tree -r HEAD | grep -vF -e $'\t'"$results" -e $'\t'"$results_page"; }
short_hash() { git hash-object --stdin | cut -c-12; }
code_hash=$(tracked_files | grep -vE $'\\.md$|\t(docs/figures/|testing/bench/figures/(results/|blocks.tmpl))' | short_hash)
whole_hash=$({ tracked_files && sed "/^$block_start/,/^$block_end/d" "$results_page"; } | short_hash)

inputs_of() { if [[ $1 =~ ^($without_documents)$ ]]; then echo "$code_hash"; else echo "$whole_hash"; fi; }

declare -A result seconds commit inputs note

is_current() { [[ ${inputs[$1]:-} == "$(inputs_of "$1")" ]]; }

# record_result NAME RESULT SECONDS COMMIT NOTE [INPUTS]
record_result() { result[$1]=$2 seconds[$1]=$3 commit[$1]=$4 note[$1]=${5//[$'\t'|]/ } inputs[$1]=${6:-$(inputs_of "$1")}; }

read_results() {
  local row
  [[ -e $results ]] || return 0
  while IFS=$'\t' read -ra row; do
    [[ ! ${row[2]:-} =~ ^[0-9]+$ ]] || record_result "${row[@]:0:4}" "${row[6]:-}" "${row[5]:--}"
  done <"$results"
}

write_results() {
  local name code page
  {
    printf 'section\tresult\tseconds\tcommit\tcode\tinputs\tnote\n'
    for name in "${names[@]}"; do
      if is_current "$name"; then code=current; else code=earlier; fi
      if [[ -z ${result[$name]:-} ]]; then
        printf '%s\tnot run\n' "$name"
      else
        printf '%s\t' "$name" "${result[$name]}" "${seconds[$name]}" "${commit[$name]}" "$code" "${inputs[$name]}"
        printf '%s\n' "${note[$name]}"
      fi
    done
  } >"$results.new"
  mv "$results.new" "$results"
  page=$(sed "/^$block_start/q" "$results_page" && results_table && sed -n "/^$block_end/,\$p" "$results_page")
  printf '%s\n' "$page" >"$results_page"
}

# results_table prints one row for the sections that share a result and a commit.
results_table() {
  awk -F '\t' 'NR > 1 {
    key = ($2 == "passed" ? $2 : "**" $2 "**") " | " ($4 == "" ? "" : "`" $4 "`") ($5 == "earlier" ? ", **earlier code**" : "")
    if (key in list) list[key] = list[key] ", "; else order[++count] = key
    list[key] = list[key] "`" $1 "`" ($7 == "" ? "" : " (" $7 ")")
  }
  END {
    print "\n| Result | Commit | Suites |\n|---|---|---|"
    for (i = 1; i <= count; i++) print "| " order[i] " | " list[order[i]] " |"
    print ""
  }' "$results"
}
