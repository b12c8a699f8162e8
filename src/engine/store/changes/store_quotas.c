/* store_quotas.c - reads a quota root in the other partitions of the server. */
#include "store_quotas.h"

#include "index_quota.h"
#include "ops_quota.h"
#include "store_core.h"
#include "turn_private.h"

void store_use_quotas(struct store *s, const struct store_quotas *quotas)
{
	s->turn->quotas = quotas;
}

enum kv_result quota_root_on_server(struct store_turn *turn, quota_reader_fn *read, struct bytes name, struct quota *q)
{
	struct kv_txn *txns[STORE_QUOTAS_MAX_PARTITIONS];
	struct store *others[STORE_QUOTAS_MAX_PARTITIONS];
	struct journal_pin pins[STORE_QUOTAS_MAX_PARTITIONS];
	struct index_set set = { txns, 1 };
	enum kv_result r;

	txns[0] = turn->txn;
	for (size_t i = 0; i < turn->quotas->count; i++) {
		struct store *s = turn->quotas->partitions[i];
		const size_t n = set.count;

		if (s == turn->store || !store_enter_reader(s, &pins[n], NULL))
			continue;
		others[n] = s;
		if ((txns[n] = kv_read(s->kv, NULL)) != NULL)
			set.count++;
		else
			store_leave_reader(s, &pins[n]);
	}
	r = read(&set, name, q);
	for (size_t n = 1; n < set.count; n++) {
		kv_end(&txns[n]);
		store_leave_reader(others[n], &pins[n]);
	}
	return r;
}
