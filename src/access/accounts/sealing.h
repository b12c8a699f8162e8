/* sealing.h - whether the registry's secret members are stored encrypted. Any thread. */
#ifndef ROOST_ACCOUNTS_SEALING_H
#define ROOST_ACCOUNTS_SEALING_H

#include "backend_wall.h"
#include "registry_kinds.h"

static inline const json_t *sealing_record(struct registry_txn *t)
{
	return registry_peek(t, "", BYTES_LIT(SEALING_RECORD));
}

/* It begins with `restrict_backends`, outlasts a restore, and ends only when all records are decrypted again. */
static inline bool sealing_is_in_use(struct registry_txn *t)
{
	return backend_wall_is_up(t) || sealing_record(t) != NULL;
}

#endif
