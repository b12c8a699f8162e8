/* mail_server.h - the mail of one server: what all of its users share. Any thread. */
#ifndef ROOST_MAIL_MAIL_SERVER_H
#define ROOST_MAIL_MAIL_SERVER_H

#include "column.h"
#include "inflight.h"
#include "mail_driver.h"
#include "mime.h"
#include "names.h"
#include "store_set.h"
#include "store_view.h"
#include "upload_pace.h"

struct attachment_texts;
struct indexer;
struct ledger_cache;

struct users;

struct mail_server {
	const struct config *cfg; /* borrowed, as are the next two */
	struct store_set *stores;
	const struct mail_driver *driver;
	const char *name;          /* servername */
	struct names_source names; /* the host sets names.groups, if there are groups */
	struct users *users;       /* set by the host; NULL: no accounts are known */
	struct mime_limits mime_limits;
	struct inflight inflight; /* the host configures it */
	struct upload_pace upload_pace;
	struct column_cache columns;
	struct ledger_cache *ledgers;
	struct indexer *indexers[PARTITIONS_MAX]; /* the host starts and stops them; NULL: no full-text index */
	struct attachment_texts *attachment_texts[PARTITIONS_MAX]; /* likewise; may be NULL */
	atomic_bool has_lasting_damage;                            /* a client_repair() has failed since the start */
	atomic_bool keeps_server_entries; /* set by the host: its store has them until they are in the registry */
};

/* S is zeroed. STORES may be opened later. */
void mail_server_init(struct mail_server *s, const struct config *cfg, struct store_set *stores,
                      const struct mail_driver *driver);
/* When no client is left. */
void mail_server_fini(struct mail_server *s);

/* Whether a deleted mailbox is kept for a while (INTENT_SET_ASIDE): by the configuration, and as all members read that.
 */
bool mail_keeps_deleted(const struct mail_server *s);

/* The names that USER has for mailboxes (names.h). USER is borrowed by the result. */
struct names mail_names(const struct mail_server *s, struct bytes user, bool is_admin);

/* Append the name that stands for this server in the MAILBOXIDs that PARTITION assigns. */
void mail_partition_origin(const struct mail_server *s, size_t partition, struct buffer *to);
/* Append the MAILBOXID (RFC 8474) of M, whose id is tagged. */
void mail_mailbox_id(const struct mail_server *s, const struct mailbox *m, struct buffer *to);
bool mail_mailbox_has_id(const struct mail_server *s, const struct mailbox *m, struct bytes id);
/* Append the first name in V that begins with PREFIX. False: there is none. */
struct store_view;
bool mail_first_mailbox(struct store_view *v, struct bytes prefix, struct buffer *name);

#endif
