/* user_name.c - user names in lower case, but for those that several people have. The set of these is the process's:
 * whoever compares names has the configuration, and not the file of accounts. */
#include "user_name.h"

#include <stdatomic.h>

#include "alloc.h"
#include "words.h"

struct names_apart {
	struct map lower;
	const struct names_apart *older; /* others may still be reading it */
};

static _Atomic(const struct names_apart *) apart;

void user_name_lower(struct bytes name, struct buffer *to)
{
	for (size_t i = 0; i < name.n; i++)
		buffer_add_u8(to, ascii_lower(name.p[i]));
}

void user_names_keep_apart(struct map *lower)
{
	const struct names_apart *now = atomic_load(&apart);
	struct names_apart *next;

	/* Most have none, and read their file again often. */
	if (lower->n > 0 || (now != NULL && now->lower.n > 0)) {
		next = must_calloc(1, sizeof(*next));
		*next = (struct names_apart){ *lower, now };
		atomic_store(&apart, next);
	} else {
		map_fini(lower);
	}
	*lower = (struct map){ 0 };
}

static bool is_choice(const char *value, const char *word)
{
	return bytes_equal_nocase_str(bytes_of(value), word);
}

bool user_names_have_domains(const struct config *c)
{
	const char *value = config_string(c, "virtdomains");

	return !is_choice(value, "off") && !is_choice(value, "no");
}

/* Empty: there is none. */
static struct bytes default_domain(const struct config *c)
{
	return user_names_have_domains(c) ? bytes_of(config_string(c, "defaultdomain")) : BYTES_NONE;
}

struct bytes user_name_short(const struct config *c, struct bytes name)
{
	/* The first '@': fred@other.example@DEFAULTDOMAIN must not become a user of other.example. */
	const size_t at = bytes_find(name, '@');
	const struct bytes local = bytes_sub(name, 0, at), domain = bytes_from(name, at + 1);

	if (at == 0 || domain.n == 0 || !bytes_equal_nocase(domain, default_domain(c)))
		return name;
	/* An ACL entry for anyone@DEFAULTDOMAIN is not the entry for everybody. */
	return bytes_equal_nocase_str(bytes_from(local, local.p[0] == '-'), "anyone") ? name : local;
}

bool user_name_long(const struct config *c, struct bytes name, struct buffer *to)
{
	const struct bytes local = user_name_short(c, name), domain = default_domain(c);

	if (domain.n == 0 || bytes_find(local, '@') < local.n)
		return false;
	buffer_add(to, local);
	buffer_add_u8(to, '@');
	user_name_lower(domain, to);
	return true;
}

bool user_name_other_form(const struct config *c, struct bytes name, struct buffer *to)
{
	const struct bytes local = user_name_short(c, name);

	if (local.n == name.n)
		return user_name_long(c, name, to);
	buffer_add(to, local);
	return true;
}

struct bytes user_name_domain(const struct config *c, struct bytes name)
{
	name = user_name_short(c, name);
	return bytes_from(name, user_names_have_domains(c) ? bytes_rfind(name, '@') : name.n);
}

bool user_name_is_acl_keyword(struct bytes name)
{
	return bytes_starts(name, BYTES_LIT("-")) || bytes_equal_nocase_str(name, "anyone") ||
	       bytes_starts_nocase(name, BYTES_LIT("group:"));
}

bool user_name_check_unreserved(const struct config *c, struct bytes name, struct fault *why)
{
	const struct bytes local = user_names_have_domains(c) ? bytes_sub(name, 0, bytes_rfind(name, '@')) : name;

	if (!user_name_is_acl_keyword(local) && !bytes_equal_nocase_str(local, "anonymous"))
		return true;
	return fault_set(why, FAULT_CLIENT, "no user can have this name: it means something else in lists of rights");
}

static bool has_capitals(struct bytes name)
{
	for (size_t i = 0; i < name.n; i++) {
		if (name.p[i] >= 'A' && name.p[i] <= 'Z')
			return true;
	}
	return false;
}

void user_name_canonical(const struct config *c, struct bytes name, struct buffer *to)
{
	const struct names_apart *several = atomic_load(&apart);
	size_t start = to->n;

	if (!has_capitals(name) || !config_switch(c, "username_tolower")) {
		buffer_add(to, name);
		return;
	}
	user_name_lower(name, to);
	if (several != NULL &&
	    map_get(&several->lower, user_name_short(c, bytes_from(buffer_bytes(to), start))) != NULL) {
		to->n = start;
		buffer_add(to, name);
	}
}

bool user_name_same(const struct config *c, struct bytes a, struct bytes b)
{
	const struct names_apart *several = atomic_load(&apart);
	struct buffer lower = { 0 };
	bool is_same;

	a = user_name_short(c, a);
	b = user_name_short(c, b);
	is_same = bytes_equal(a, b);
	if (is_same || !bytes_equal_nocase(a, b) || !config_switch(c, "username_tolower"))
		return is_same;
	user_name_lower(a, &lower);
	is_same = several == NULL || map_get(&several->lower, buffer_bytes(&lower)) == NULL;
	buffer_fini(&lower);
	return is_same;
}

bool user_name_is_listed(const struct config *c, const char *key, struct bytes name)
{
	struct bytes rest = config_words(c, key), word;

	while (words_next(&rest, &word)) {
		if (user_name_same(c, word, name))
			return true;
	}
	return false;
}
