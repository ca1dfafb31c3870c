// The results of these expressions, as Bicep's own evaluator computes them, are in functions.expected.json.
// generate.sh rebuilds that file and functions.json.
var o = { b: 1, a: { x: [1, 2], y: 'z' }, C: null }
var n = [3, 1, 2, 3]
var s = 'Hello, Wörld'
output hashes array = map(range(0, 19), i => uniqueString(take('abcdefghijklmnopqrs', i)))
output ids array = [uniqueString(s, 'x'), guid(s), guid('a', s)]
output cases array = [toLower(s), toUpper(s), trim(' ${s} '), startsWith(s, 'HE'), endsWith(s, 'LD'), contains(s, 'hello')]
output search array = [indexOf(s, 'L'), lastIndexOf(s, 'L'), indexOf(s, 'q'), indexOf(n, 3), lastIndexOf(n, 3), contains(o, 'B'), contains(n, 2)]
output parts array = [substring(s, 7), substring(s, 1, 2), take(s, 99), take(s, -1), skip(s, 8), skip(n, 9), first(s), last(s), first(n), last(n)]
output splits array = [split(s, 'l'), split(s, [', ', 'o']), split('', s), join(n, '-'), replace(s, 'l', 'LL'), padLeft(n[0], 3, '0')]
output formats array = [format('{0:D3} {0:000} {1:N0} {1:X} {{{2,4}|{2,-4}}}', n[0], 1234567, 'a'), '${n[0] == 3} it\'s', string(n), string(o.a)]
output codecs array = [base64(s), base64ToString(base64(s)), base64ToJson(base64(string(n))), uriComponent(s), uriComponentToString(uriComponent(s)), json('{"a":[${n[0]}]}')]
output uris array = [uri('https://example.org/a/b.json', 'c/${n[0]}'), uri('https://example.org/a/', 'd?e=${n[0]}')]
output numbers array = [n[0] + 1, n[0] - 9, n[0] * 7, -7 / n[2], -7 % n[2], min(n), max(n[1], 8), int('${n[0]}'), bool(n[0]), length(s), length(o)]
output logic array = [n[0] > 2, n[0] <= 2, s < 'Z', s == toLower(s), empty(o.C), empty(n), o.C ?? 'd', n[0] == 1 && s != '', any(n)[?9]]
output sets array = [union(n, [4, 1]), intersection(n, [3, 2, 9]), concat(n, [0]), flatten([n, [5]]), array(s), range(n[0], 2)]
output objects array = [union(o, { a: { x: [3], w: 1 } }), shallowMerge([o, { a: { w: 1 } }]), intersection(o, { b: 1, a: 2 }), items(o), objectKeys(o.a)]
output merges array = [union(o, { b: null }), union(o, { B: 2 }), union(o, { d: null }), shallowMerge([o, { B: null }])]
output lambdas array = [map(n, (x, i) => x * i), filter(n, x => x > 1), reduce(n, 0, (a, b) => a + b), sort(n, (a, b) => a < b)]
output grouped array = [toObject(take(n, 3), x => 'k${x}', x => x + 1), groupBy(n, x => 'k${x % 2}'), mapValues(o.a, v => string(v))]
output dates array = [dateTimeAdd('2030-01-31T10:00:00Z', 'P${n[0]}DT2H'), dateTimeAdd('2030-01-31 10:00:00Z', '-P${n[0]}D', 'yyyy.MM.dd')]
output months array = [dateTimeAdd('2030-01-31 10:00:00Z', 'P1${n[0]}M'), dateTimeAdd('2030-01-31T10:00:00Z', 'P${n[1]}M', 'u'), dateTimeAdd('2030-01-31T10:00:00Z', 'P${n[0]}Y', 'u'), dateTimeAdd('20300131T100000Z', 'P${n[0]}D')]
