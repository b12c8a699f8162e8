/* storage_adoption.h - the record that says whether the cluster was restored from backups, and whether it has adopted
 * the archive and the backups since (storage_owner.h). Like all of BACKUP_RECORDS it is in no backup, so a restored
 * cluster never inherits the original's. */
#ifndef ROOST_ACCOUNTS_STORAGE_ADOPTION_H
#define ROOST_ACCOUNTS_STORAGE_ADOPTION_H

#include "backup_round.h"

#define ADOPTION_NAME "adoption"
#define ADOPTION_KEY BACKUP_ROUND_RECORDS ADOPTION_NAME

/* NULL: the cluster was never restored. */
static inline const json_t *adoption_record(struct registry_txn *t)
{
	return registry_get(t, BACKUP_ROUND_RECORDS, BYTES_LIT(ADOPTION_NAME));
}

/* When the cluster was restored; 0 if it was not, or has adopted the storage. RECORD may be NULL, as in the next. */
static inline uint64_t adoption_pending_since(const json_t *record)
{
	return json_get_number(record, "restored");
}

/* When the cluster was restored, also after the adoption. Release 0.4.0 did not record that. */
static inline uint64_t adoption_restored_at(const json_t *record)
{
	return json_get_number(record, "restored_at");
}

static inline uint64_t adoption_id(const json_t *record)
{
	return json_get_number(record, "id");
}

static inline void adoption_set_pending(json_t *record, uint64_t time)
{
	registry_set_number(record, "restored", time > 0 ? time : 1);
	registry_set_number(record, "restored_at", time);
}

/* ID is random, and is between 1 and INT64_MAX. Only in an update. */
static inline void adoption_confirm(struct registry_txn *t, uint64_t id)
{
	json_t *record = registry_edit(t, BACKUP_ROUND_RECORDS, BYTES_LIT(ADOPTION_NAME));

	registry_set_number(record, "restored", 0);
	registry_set_number(record, "id", id);
}

#endif
