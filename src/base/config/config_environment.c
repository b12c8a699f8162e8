/* config_environment.c - turns the variables ROOST_<KEY> into the lines of a configuration. Each line has its
 * variable's name as its path, and the number 0. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "config_private.h"
#include "edit_distance.h"
#include "file.h"

#define VARIABLE_PREFIX "ROOST_"
#define INCLUDE_VARIABLE "ROOST_INCLUDE"
#define FIRST_PARTITION "ROOST_PARTITION_DEFAULT="
#define FILE_SUFFIX "_file"
#define MAX_SECRET_SIZE (64 * 1024)
/* A name that is this similar to a key is a typing error. A shorter one may be similar by chance. */
#define TYPO_MAX_EDITS 2
#define TYPO_MIN_LENGTH 7

/* Patterns for config_name_fits(). Kubernetes defines the second group for each service whose name begins with roost.
 */
#define OTHER_VARIABLES "ROOST_CONFIG_DIR=*|ROOST_CORES=*|ROOST_SLOW_READS=*|ROOST_CHEAP_HASHES=*"
#define SERVICE_VARIABLES "*_SERVICE_HOST=*|*_SERVICE_PORT*=*|*_PORT_[0-9]*_TCP*=*|*_PORT=tcp://*"

static struct bytes variable_name(const char *entry)
{
	return bytes_sub(bytes_of(entry), 0, bytes_find(bytes_of(entry), '='));
}

static bool is_candidate(const char *entry)
{
	return bytes_starts(bytes_of(entry), BYTES_LIT(VARIABLE_PREFIX)) && strchr(entry, '=') != NULL &&
	       !config_name_fits(BYTES_LIT(OTHER_VARIABLES "|" SERVICE_VARIABLES), entry);
}

/* The key that VARIABLE would set: ROOST_PARTITION_FAST__SSD sets partition-fast-ssd. */
static char *key_of_variable(struct arena *a, struct bytes variable)
{
	const struct bytes rest = bytes_from(variable, strlen(VARIABLE_PREFIX));
	char *name = arena_zalloc(a, rest.n + 1);
	size_t n = 0;

	for (size_t i = 0; i < rest.n; i++) {
		const bool is_hyphen = bytes_starts(bytes_from(rest, i), BYTES_LIT("__"));

		name[n++] = (char)(is_hyphen ? '-' : ascii_lower(rest.p[i]));
		i += is_hyphen;
	}
	for (const struct config_key *k = config_keys; k->name != NULL && config_key_of(bytes_of(name)) == NULL; k++) {
		const size_t last = strlen(k->name) - 1;

		if (config_key_is_family(k) && strncmp(name, k->name, last) == 0 && name[last] == '_' && n > last + 1)
			name[last] = '-';
	}
	return name;
}

const char *config_variable_of(struct arena *a, const char *key)
{
	char *variable = arena_printf(a, VARIABLE_PREFIX "%s", key);

	for (char *p = variable; *p != '\0'; p++)
		*p = (char)(*p == '-' ? '_' : ascii_upper((uint8_t)*p));
	return variable;
}

/* If NAME is a key followed by "_file", that key. */
static const struct config_key *key_before_suffix(struct bytes name)
{
	return bytes_ends(name, BYTES_LIT(FILE_SUFFIX))
	               ? config_key_of(bytes_sub(name, 0, name.n - strlen(FILE_SUFFIX)))
	               : NULL;
}

bool config_environment_has_keys(void)
{
	struct arena a = { 0 };
	bool found = getenv(INCLUDE_VARIABLE) != NULL;

	for (char **entry = environ; !found && *entry != NULL; entry++)
		found = is_candidate(*entry) &&
		        config_key_of(bytes_of(key_of_variable(&a, variable_name(*entry)))) != NULL;
	arena_fini(&a);
	return found;
}

static void set_value(struct arena *a, struct config_line *l, const char *key, struct bytes value)
{
	value = bytes_trim(value);
	if (bytes_find(value, '\n') < value.n || bytes_find(value, '\r') < value.n ||
	    bytes_find(value, '\0') < value.n) {
		config_line_judge(l, CONFIG_REFUSED, "the value must be one line of text");
		return;
	}
	l->name = key;
	l->value = arena_str(a, value);
	l->text = arena_printf(a, "%s: %s", key, l->value);
	l->verdict = CONFIG_TAKEN;
}

static bool may_come_from_file(const struct config_key *key)
{
	return config_key_has(key, KEY_SECRET | KEY_VERBATIM);
}

static void set_from_file(struct arena *a, struct config_line *l, const struct config_key *key, const char *path)
{
	struct buffer text = { 0 };
	struct fault why;

	if (!may_come_from_file(key))
		config_line_judge(l, CONFIG_REFUSED,
		                  arena_printf(a, "only passwords and other secrets are read from files: set %s",
		                               config_variable_of(a, key->name)));
	else if (!file_read_all(path, MAX_SECRET_SIZE, &text, NULL, &why))
		config_line_judge(l, CONFIG_REFUSED, arena_str(a, bytes_of(why.what)));
	else if (bytes_trim(buffer_bytes(&text)).n == 0)
		config_line_judge(l, CONFIG_REFUSED, arena_printf(a, "%s is empty", path));
	else
		set_value(a, l, key->name, buffer_bytes(&text));
	buffer_fini(&text);
}

/* Other programs may use the prefix, too, so only an evident typing error is refused. */
static void judge_unknown(struct arena *a, struct config_line *l, struct bytes name)
{
	for (const struct config_key *k = config_keys; name.n >= TYPO_MIN_LENGTH && name.n < 64 && k->name != NULL;
	     k++) {
		const char *in_file = may_come_from_file(k) ? arena_printf(a, "%s" FILE_SUFFIX, k->name) : k->name;
		const char *key = bytes_ends(name, BYTES_LIT(FILE_SUFFIX)) ? in_file : k->name;

		if (config_key_is_family(k) || edit_distance(name, bytes_of(key)) > TYPO_MAX_EDITS)
			continue;
		config_line_judge(l, CONFIG_REFUSED,
		                  arena_printf(a, "is not a key; did you mean %s?", config_variable_of(a, key)));
		return;
	}
	config_line_warn(a, l, "is not a key, and is ignored");
}

static void add_variable(struct config_lines *to, const char *entry)
{
	struct arena *a = &to->arena;
	const struct bytes variable = variable_name(entry);
	const char *name = key_of_variable(a, variable), *value = entry + variable.n + 1;
	const struct config_key *in_file = key_before_suffix(bytes_of(name));
	struct config_line *l = config_lines_append(to, arena_str(a, variable), 0, BYTES_LIT(""));

	l->written_name = l->path;
	if (config_key_of(bytes_of(name)) != NULL)
		set_value(a, l, name, bytes_of(value));
	else if (in_file != NULL)
		set_from_file(a, l, in_file, value);
	else
		judge_unknown(a, l, bytes_of(name));
}

static void add_included_file(struct config_lines *to, const char *path)
{
	struct buffer text = { 0 };
	struct fault why;

	if (file_read_all(path, CONFIG_MAX_SIZE, &text, NULL, &why))
		config_lines_split(to, buffer_bytes(&text), arena_str(&to->arena, bytes_of(path)), true);
	else
		config_line_judge(config_lines_append(to, INCLUDE_VARIABLE, 0, BYTES_LIT("")), CONFIG_REFUSED,
		                  arena_str(&to->arena, bytes_of(why.what)));
	buffer_fini(&text);
}

/* The order of partitions matters, and that of the environment may change at each start. */
static int compare_variables(const void *left, const void *right)
{
	const char *a = *(char *const *)left, *b = *(char *const *)right;
	const int first = bytes_starts(bytes_of(b), BYTES_LIT(FIRST_PARTITION)) -
	                  bytes_starts(bytes_of(a), BYTES_LIT(FIRST_PARTITION));

	return first != 0 ? first : bytes_compare(variable_name(a), variable_name(b));
}

void config_lines_from_environment(struct config_lines *to)
{
	const char *included = getenv(INCLUDE_VARIABLE);
	char **entries = NULL;
	size_t count = 0;

	if (included != NULL)
		add_included_file(to, included);
	for (char **entry = environ; *entry != NULL; entry++) {
		if (!is_candidate(*entry) || bytes_equal_str(variable_name(*entry), INCLUDE_VARIABLE))
			continue;
		entries = must_realloc(entries, count + 1, sizeof(*entries));
		entries[count++] = *entry;
	}
	if (count > 0)
		qsort(entries, count, sizeof(*entries), compare_variables);
	for (size_t i = 0; i < count; i++)
		add_variable(to, entries[i]);
	free(entries);
}
