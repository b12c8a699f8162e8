/* index_probe.h - whether records of the index can be read without waiting for the disk (kv_cache.h).
 *
 * Each function adds the missing pages to the probe's misses. Those that return a result return true if nothing is
 * missing, so the caller may read these records to find out what else it needs. Every range is limited, to about 1 MiB
 * unless another limit is given. */
#ifndef ROOST_STORE_INDEX_INDEX_PROBE_H
#define ROOST_STORE_INDEX_INDEX_PROBE_H

#include "index.h"
#include "kv_cache.h"

struct grants_scope;
struct names;

struct index_probe {
	struct kv_txn *txn;
	struct kv_misses *misses;
};

/* Lock the pages that every view and every tick of the writer reads: see kv_lock_roots(). */
void index_lock_pages(struct kv *kv);

bool index_probe_name(const struct index_probe *p, struct bytes name);
/* The names that begin with PREFIX. */
bool index_probe_names(const struct index_probe *p, struct bytes prefix);
/* About COUNT names from FROM on; and the first two. */
bool index_probe_names_from(const struct index_probe *p, struct bytes from, size_t count);
bool index_probe_first_name(const struct index_probe *p, struct bytes from);
/* What is needed to make a scope; and the first MAX_NAMES names of each part of SCOPE. */
bool index_probe_groups(const struct index_probe *p, const struct names *names);
bool index_probe_scope(const struct index_probe *p, const struct grants_scope *scope, size_t max_names);
/* The quota roots that the mailbox NAME may have. */
void index_probe_quotas(const struct index_probe *p, struct bytes name);
bool index_probe_subscriptions(const struct index_probe *p, struct bytes user);

/* The records of the mailboxes FIRST to LAST, and their readers' seen state. */
bool index_probe_mailboxes(const struct index_probe *p, mailbox_id_t first, mailbox_id_t last);
/* The attributes of these mailboxes themselves. */
void index_probe_mailbox_attributes(const struct index_probe *p, mailbox_id_t first, mailbox_id_t last);
/* USER's attributes of the server; and one of them. */
void index_probe_server_attributes(const struct index_probe *p, struct bytes user);
void index_probe_server_attribute(const struct index_probe *p, struct bytes user, struct bytes name);

/* The records of the messages with these UIDs, up to MAX_BYTES of them. */
bool index_probe_messages(const struct index_probe *p, mailbox_id_t mailbox, struct uid_range uids, size_t max_bytes);
void index_probe_message_attributes(const struct index_probe *p, mailbox_id_t mailbox, struct uid_range uids);
/* The changes with the modseqs FIRST to LAST, up to MAX_BYTES of them. */
bool index_probe_changes(const struct index_probe *p, mailbox_id_t mailbox, modseq_t first, modseq_t last,
                         size_t max_bytes);
bool index_probe_body(const struct index_probe *p, lsn_t body);
/* Expunged messages that are kept, by UID; and the oldest of all mailboxes. */
bool index_probe_kept(const struct index_probe *p, mailbox_id_t mailbox, struct uid_range uids);
bool index_probe_oldest_kept(const struct index_probe *p);
/* The records and messages that a digest covers if it begins at UID of MAILBOX. */
void index_probe_slice(const struct index_probe *p, mailbox_id_t mailbox, uint32_t uid);

void index_probe_operation(const struct index_probe *p, const struct operation_id *id);
/* The records of all deliveries to MAILBOX, and of one. */
void index_probe_deliveries(const struct index_probe *p, mailbox_id_t mailbox);
void index_probe_delivery(const struct index_probe *p, mailbox_id_t mailbox, struct bytes op_id);

/* The places where a change adds records, or removes expired ones. */
enum index_growth {
	GROWS_BODIES, /* and deliveries */
	GROWS_KEPT,   /* expunged messages */
	GROWS_MAILBOXES,
};
void index_probe_growth(const struct index_probe *p, enum index_growth growth);

#endif
