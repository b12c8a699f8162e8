/* backup_base.h - the bases of a backup (store_backup.h), read as journals. */
#ifndef ROOST_STORE_TRANSFER_BACKUP_BASE_H
#define ROOST_STORE_TRANSFER_BACKUP_BASE_H

#include <stdio.h>

#include "journal.h"

/* LSNs of the bases in DIR, the newest first; the caller frees. */
bool backup_list_bases(const char *dir, lsn_t **lsns_r, size_t *count_r, struct fault *why);
/* The same, but false with WHY if there is none. */
bool backup_require_bases(const char *dir, lsn_t **lsns_r, size_t *count_r, struct fault *why);
/* Open BASE for reading. False with WHY, which names it; then there is nothing to close. */
bool backup_open_base(struct journal *j, const char *dir, lsn_t base, struct fault *why);
/* Whether BASE, which is open as J, has its checkpoint, its packs and every segment up to entry LSN. Their content is
 * not read. False with WHY, which names the first missing file. */
bool backup_check_files(const struct journal *j, lsn_t base, lsn_t lsn, struct fault *why);
/* Open the newest base that is not after *LSN (0: of all, and nothing that the manifest lists may be missing at its
 * end). *lsn is within it then. */
bool backup_choose_base(const char *dir, lsn_t *lsn, lsn_t *base_r, struct journal *j, struct fault *why);
/* Delete the bases of DIR that are older than the newest KEEP undamaged ones, and name each on OUT. */
bool backup_prune_bases(const char *dir, size_t keep, FILE *out, struct fault *why);

#endif
