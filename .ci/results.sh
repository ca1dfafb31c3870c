# Sourced by .ci/qualify: reads and writes the latest result of each section in the array "names".
results=.ci/results.tsv

# These sections read no document, so a change to documents alone keeps their results.
without_documents='lint|lint-web|apidiff|browser|simulation.*|mutation.*|linearizability|fuzz|faults|power|soak|bandwidth|images|devices'
without_documents+='|mounts|dotnet|emulated|providers|demo|demo-full'

# A result names a hash of its inputs, since its commit may be rebased, or missing from a shallow clone.
tracked_files() { git ls-tree -r HEAD | grep -vF -e $'\t'"$results"; }
short_hash() { git hash-object --stdin | cut -c-12; }
code_hash=$(tracked_files | grep -vE $'\\.md$|\t(docs/figures/|testing/bench/figures/(results/|blocks.tmpl))' | short_hash)
whole_hash=$(tracked_files | short_hash)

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
  local name code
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
}
