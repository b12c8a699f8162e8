layer_sources += files(
  'complaint_line.c',
  'confirmation_line.c',
  'known_epochs.c',
  'list_digest.c',
  'location.c',
  'mupdate_line.c',
  'node_line.c',
  'option_words.c',
)
layer_deps = [dep_xxhash]
