/* backup_packs.h - the packs of a base: copies in its directory "packs", and the file "packs.list", which names them so
 * that a missing one is noticed. */
#ifndef ROOST_STORE_BACKUP_BACKUP_PACKS_H
#define ROOST_STORE_BACKUP_BACKUP_PACKS_H

#include <stdio.h>

#include "number_set.h"
#include "pack_copy.h"

/* Copy the packs of SRC to the directory BASE, list them, and add their size to *BYTES. They must have all
 * BODIES, and none after LAST, because a restored partition gives those LSNs to other messages. False with WHY, which
 * is FAULT_TRANSIENT if they do not. */
bool backup_packs_write(struct pack_source *src, const char *base, struct number_set *bodies, lsn_t last,
                        uint64_t *bytes, struct fault *why);
/* The same checks, but the pieces are passed to FN. */
typedef bool backup_piece_fn(void *arg, const struct pack_piece *piece, struct bytes data, struct fault *why);
bool backup_packs_read(struct pack_source *src, struct number_set *bodies, lsn_t last, backup_piece_fn *fn, void *arg,
                       struct fault *why);
/* The same checks, but READ goes through all packs of SRC. */
typedef bool backup_reader_fn(struct pack_source *src, void *arg, struct fault *why);
bool backup_packs_read_with(struct pack_source *src, struct number_set *bodies, lsn_t last, backup_reader_fn *read,
                            void *arg, struct fault *why);
/* List the packs that BASE has now. */
bool backup_packs_write_list(const char *base, struct fault *why);
/* Whether all listed packs exist. False with WHY, which names the first missing file. */
bool backup_packs_check_files(const char *base, struct fault *why);
/* Copy the packs that exist to the directory JOURNAL. If WARNINGS is not NULL, damage is reported there, and all that
 * is intact is copied. CONSUMES deletes each original. False with WHY. */
bool backup_packs_restore(const char *base, const char *journal, FILE *warnings, bool consumes, struct fault *why);
/* Add the messages that the packs have, according to their tables of contents. */
void backup_packs_list_bodies(const char *base, struct number_set *bodies);
/* Check every block of the packs that exist, and add their messages to BODIES. Returns the number of findings, each of
 * which is a line on OUT. */
uint64_t backup_packs_verify(const char *base, struct number_set *bodies, FILE *out);
/* Make the packs available in the directory JOURNAL, by symbolic links. False with WHY. */
bool backup_packs_link(const char *base, const char *journal, struct fault *why);

#endif
