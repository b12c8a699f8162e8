/* ledger_cache.h - a server's ledgers (ledger.h) in memory, up to `jmap_cache`. */
#ifndef ROOST_MAIL_LEDGER_LEDGER_CACHE_H
#define ROOST_MAIL_LEDGER_LEDGER_CACHE_H

struct ledger_cache;

struct ledger_cache *ledger_cache_new(void);
/* When no task is left. *CACHE may be NULL. */
void ledger_cache_free(struct ledger_cache **cache);

#endif
