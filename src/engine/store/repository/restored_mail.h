/* restored_mail.h - checks partitions that have just been restored, and completes their archive. Blocks. */
#ifndef ROOST_STORE_REPOSITORY_RESTORED_MAIL_H
#define ROOST_STORE_REPOSITORY_RESTORED_MAIL_H

#include <stdio.h>

#include "archive.h"
#include "backup_cut.h"

/* Check that ARCHIVE has each object that the COUNT PARTITIONS need. With a COPY, objects are claimed and read
 * completely, and those that are missing or damaged are replaced. Both may be NULL. Findings are printed on OUT. False
 * with WHY. */
bool restored_mail_complete(const struct store_options *partitions, size_t count, struct archive *archive,
                            struct archive *copy, FILE *out, struct fault *why);
/* Give ARCHIVE the label of the cluster SITE if it has none. False with WHY, also if it is another cluster's. */
bool restored_mail_label(struct archive *archive, uint64_t site, struct fault *why);
/* Whether ARCHIVE has each object that S needs, with its size. Findings are printed on OUT. False with WHY. */
bool restored_mail_probe(struct store *s, struct archive *archive, FILE *out, struct fault *why);
/* Compare the index with EXPECTED, unless that is NULL, and each message with its hash. ARCHIVE may be NULL, and is
 * only read. Without READS_ARCHIVE, it is only probed. Findings are printed on OUT. False with WHY. */
bool restored_mail_compare(const struct store_options *o, const struct cut_partition *expected, struct archive *archive,
                           bool reads_archive, FILE *out, struct fault *why);

#endif
