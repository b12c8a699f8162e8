layer_sources += files(
  'repository.c',
  'repository_archive.c',
  'repository_blocks.c',
  'repository_chunks.c',
  'repository_copy.c',
  'repository_download.c',
  'repository_needs.c',
  'repository_points.c',
  'repository_prune.c',
  'repository_restore.c',
  'repository_scratch.c',
  'repository_upload.c',
  'repository_verify.c',
  'restored_mail.c',
)
layer_deps = [dep_jansson, dep_ssl]
