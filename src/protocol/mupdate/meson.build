layer_sources += files(
  'known_epochs.c',
  'location.c',
  'mupdate_line.c',
  'node_line.c',
  'option_words.c',
)
