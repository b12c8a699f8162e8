/* collection_bin.h - the deleted items and earlier versions of a calendar or an address book.
 *
 * The bin stores nothing itself. A change of a resource expunges its previous message, which the store keeps for
 * `expunge_delay` like any mail. Such a *version* was current from the arrival of its message until that was expunged.
 * A time means the beginning of its second. The rules of collection.h apply, and no function checks rights. */
#ifndef ROOST_MAIL_COLLECTIONS_COLLECTION_BIN_H
#define ROOST_MAIL_COLLECTIONS_COLLECTION_BIN_H

#include "collection.h"
#include "view_kept.h"

/* The time at which M became the current version. */
int64_t bin_arrival(const struct message *m);
/* The versions of C that were removed at SINCE or later, in the order of their arrival. */
bool bin_versions(struct mail_task *t, const struct collection *c, int64_t since, struct kept_list *list_r,
                  struct mail_error *e);
/* Describe the version M of C, so that collection_read() can read it. Errors: those of collection_read(). */
bool bin_resource(struct mail_task *t, const struct collection *c, const struct message *m, struct resource *r_r,
                  struct mail_error *e);
/* The resource that VERSION is a version of: it has the same UID, or the same name if neither has a UID. *R_R is NULL
 * if that has been deleted. */
bool bin_current(struct mail_task *t, const struct collection *c, const struct resource *version, struct resource **r_r,
                 struct mail_error *e);
/* The SUMMARY or FN of M as one printable line. It is empty if there is none, or if it cannot be read. */
struct bytes bin_title(struct mail_task *t, const struct message *m);
/* The display name of the deleted collection that is kept as NAME; likewise. */
struct bytes bin_collection_title(struct mail_task *t, struct bytes name);
/* Whether C certainly still has each version that was current at TIME. */
bool bin_is_complete(struct mail_task *t, const struct collection *c, int64_t time, bool *is_complete_r,
                     struct mail_error *e);
/* Call this before the live message M of C gets a new modseq. A failure only weakens bin_is_complete(). */
void bin_note_touch(struct mail_task *t, const struct collection *c, const struct message *m);
/* Call this after M has been expunged. It keeps the bin of its mailbox near `dav_bin_size`. */
void bin_note_removal(struct mail_task *t, const struct message *m);

#endif
