layer_sources += files(
  'archive_access.c',
  'archive_claims.c',
  'archive_duties.c',
  'archive_job.c',
  'archive_keeper.c',
  'archive_peers.c',
  'archive_round.c',
  'archive_scan.c',
  'archive_survey.c',
  'archive_upload.c',
  'archiver.c',
)
