layer_sources += files(
  'jmap_json.c',
  'jmap_patch.c',
  'jmap_query.c',
  'jmap_terms.c',
)
layer_dirs = ['compose', 'email', 'push', 'request']
layer_deps = [dep_jansson, dep_utf8proc]
