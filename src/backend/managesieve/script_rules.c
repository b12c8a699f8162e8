/* script_rules.c - checks before a change of a script, and its log line. The writer decides the rest (ops_script.c). */
#include "script_rules.h"

#include "log.h"
#include "scripts.h"
#include "sieve_records.h"

bool script_size_fits(struct backend *b, uint64_t size)
{
	if (size <= scripts_config(b)->max_script_size && size <= SCRIPT_TEXT_MAX)
		return true;
	script_count_result(b, STORE_LIMIT);
	return false;
}

bool script_compiles(const struct backend *b, struct bytes text, struct fault *why)
{
	struct sieve_script *script = sieve_compile(text, scripts_config(b)->extensions, why);
	const bool compiles = script != NULL;

	sieve_script_free(&script);
	return compiles;
}

void script_count_result(struct backend *b, enum store_result result)
{
	if (result == STORE_LIMIT)
		atomic_fetch_add(&b->counters.limits_hit, 1);
	if (result == STORE_OVER_QUOTA)
		atomic_fetch_add(&b->counters.over_quota, 1);
}

void script_log_change(uint64_t conn, const char *user, const struct intent_script *in)
{
	static const char *const words[] = {
		[SCRIPT_PUT] = "put",       [SCRIPT_ACTIVATE] = "activate", [SCRIPT_DELETE] = "delete",
		[SCRIPT_RENAME] = "rename", [SCRIPT_RESTORE] = "put",       [SCRIPT_CREATE] = "put",
		[SCRIPT_UPDATE] = "put",
	};

	log_event(LOG_INFO, "backend.managesieve.changed", LOG_U64("conn", conn), LOG_STR("user", user),
	          LOG_STR("how", words[in->how]), LOG_BYTES("script", in->name));
}
