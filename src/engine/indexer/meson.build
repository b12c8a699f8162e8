layer_sources += files(
  'indexer.c',
  'indexer_ask.c',
  'indexer_backfill.c',
  'indexer_batch.c',
  'indexer_files.c',
  'indexer_list.c',
  'indexer_text.c',
  'indexer_tidy.c',
)
