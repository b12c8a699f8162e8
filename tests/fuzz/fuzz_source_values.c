/* fuzz_source_values.c - the values in a result of LDAP or SQL. The input is a user's name on one line, and a value
 * that is read as each of the other attributes, and as the names of consecutive ranges. */
#include "fuzz.h"
#include "ldap_client.h"
#include "ldap_locks.h"
#include "ldap_pattern.h"
#include "password_hash.h"
#include "source_entry.h"

/* A server cannot make the client ask for the same range again. */
static void follow_ranges(struct bytes names)
{
	for (uint64_t first = 0, next = 0; ldap_range_advance(fuzz_take_line(&names), &next) && next != 0; first = next)
		FUZZ_CHECK(next > first);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct config *config;
	struct bytes value = bytes_make(data, size);
	const struct bytes name = fuzz_take_line(&value);
	struct source_entry e = { 0 };
	struct arena a = { 0 };
	struct fault why;

	if (config == NULL)
		config = config_parse(BYTES_LIT("virtdomains: userid\ndefaultdomain: example.org\n"), "fuzz", &why);
	if (source_entry_set_user(&e, config, name, value, &why))
		FUZZ_CHECK(bytes_is_ascii(bytes_of(e.key)));
	source_entry_set_display_name(&e, value);
	FUZZ_CHECK(source_entry_set_quota(&e, value) || e.quota_kb == 0);
	(void)source_list_add_all(&e.addresses, value, &why);
	(void)password_hash_check(value, &why);
	for (size_t i = 0; i < LDAP_LOCKS; i++)
		(void)ldap_locks[i].disables(value, 1800000000);
	follow_ranges(value);
	/* The name and the DN become part of the next search. */
	FUZZ_CHECK(strpbrk(ldap_pattern_filter(&a, "%u%U%d%R%2%D", name, arena_str(&a, value)), "()*") == NULL);
	(void)ldap_pattern_base(&a, "uid=%U,dc=%1", name, NULL);
	source_entry_fini(&e);
	arena_fini(&a);
	return 0;
}
