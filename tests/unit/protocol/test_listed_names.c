/* test_listed_names.c - a property of all namespace settings: the name under which a mailbox is listed leads back to
 * it. So no two mailboxes are listed under one name. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "names.h"

#define NAMES_PER_VIEWER 1500
#define PICK(seed, array) (array)[(size_t)rand_r(seed) % (sizeof(array) / sizeof((array)[0]))]

enum setting { ALT = 1, SLASH = 2, DOMAINS = 4, DEFAULT_DOMAIN = 8, CROSS = 16, ONLY_OTHER = 32, SETTINGS_END = 64 };

static const char *yes_if(unsigned settings, enum setting one)
{
	return (settings & one) != 0 ? "yes" : "no";
}

static struct config *config_of(unsigned settings)
{
	struct buffer text = { 0 };
	struct config *config;
	struct fault why;

	buffer_addf(&text, "altnamespace: %s\nunixhierarchysep: %s\nvirtdomains: %s\n", yes_if(settings, ALT),
	            yes_if(settings, SLASH), yes_if(settings, DOMAINS));
	buffer_addf(&text, "crossdomains: %s\ncrossdomains_onlyother: %s\n%s", yes_if(settings, CROSS),
	            yes_if(settings, ONLY_OTHER), (settings & DEFAULT_DOMAIN) != 0 ? "defaultdomain: d.org\n" : "");
	config = config_parse(buffer_bytes(&text), "test", &why);
	assert_non_null(config);
	buffer_fini(&text);
	return config;
}

/* An internal name, mostly of levels that also have a meaning in a namespace. */
static void add_random_name(unsigned *seed, unsigned settings, struct buffer *to)
{
	static const char *const domains[] = { "", "a.org!", "b.example.net!" };
	static const char *const owners[] = { "user.fred", "user.fred", "user.fred", "user.bob", NULL };
	static const char *const tops[] = { "news", "Other Users", "Alt Folders", "x@a", "INBOX", "Inbox" };
	static const char *const levels[] = { "INBOX",          "Inbox",       "inbox",       "Other Users",
		                              "Shared Folders", "Alt Folders", "Alt Folders", "user",
		                              "fred",           "Work",        "x@a",         "&AOQ-" };
	const char *owner = PICK(seed, owners), *domain = (settings & DOMAINS) != 0 ? PICK(seed, domains) : "";
	/* A shared folder INBOX can be created only by a name that ends in a domain. */
	const bool has_domain = domain[0] != '\0' || ((settings & DOMAINS) != 0 && (settings & DEFAULT_DOMAIN) != 0);

	buffer_add_str(to, domain);
	buffer_add_str(to, owner != NULL ? owner : tops[rand_r(seed) % (has_domain ? 6 : 4)]);
	for (int left = rand_r(seed) % 5; left > 0; left--)
		buffer_addf(to, ".%s", PICK(seed, levels));
}

static void check_name(const struct names *n, unsigned settings, struct bytes internal)
{
	struct buffer shown = { 0 }, back = { 0 };
	struct fault why = { 0 };

	names_to_external(n, internal, &shown);
	if (!names_to_internal(n, buffer_bytes(&shown), &back, &why) || !bytes_equal(buffer_bytes(&back), internal))
		fail_msg("settings %u: %.*s sees %.*s as %.*s, which leads to \"%.*s\" %s", settings,
		         BYTES_FMT(n->user), BYTES_FMT(internal), BYTES_FMT(buffer_bytes(&shown)),
		         BYTES_FMT(buffer_bytes(&back)), why.what);
	buffer_fini(&shown);
	buffer_fini(&back);
}

static void check_viewer(const struct names *n, unsigned settings)
{
	unsigned seed = settings, visible = 0;

	for (int i = 0; i < NAMES_PER_VIEWER; i++) {
		struct buffer name = { 0 };

		add_random_name(&seed, settings, &name);
		if (names_is_visible(n, buffer_bytes(&name))) {
			check_name(n, settings, buffer_bytes(&name));
			visible++;
		} else {
			assert_false(names_is_owner(n, buffer_bytes(&name), n->user));
		}
		buffer_fini(&name);
	}
	assert_true(visible > NAMES_PER_VIEWER / 5);
}

static void every_listed_name_leads_back_to_its_mailbox(void **state)
{
	static const char *const viewers[] = { "admin", "fred", "fred@a.org", "fred@d.org" };

	(void)state;
	for (unsigned settings = 0; settings < SETTINGS_END; settings++) {
		struct config *config = config_of(settings);

		for (size_t i = 0; i < ((settings & DOMAINS) != 0 ? 4 : 2); i++) {
			struct names n = names_of(config, bytes_of(viewers[i]), i == 0);

			n.is_utf8 = (settings + i) % 3 == 0;
			if (i < 3 || (settings & DEFAULT_DOMAIN) != 0)
				check_viewer(&n, settings);
		}
		config_free(&config);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(every_listed_name_leads_back_to_its_mailbox) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
