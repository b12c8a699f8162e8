/* postfix_defaults.c - the values of a newly installed Postfix on Debian 12 and 13, and how values are compared. */
#include "postfix_defaults.h"

#include <string.h>

#include "words.h"

static const struct {
	const char *name, *value;
	bool is_restored; /* Postfix's own default would change the behaviour */
} installed_values[] = {
	{ "alias_database", "hash:/etc/aliases", true },
	{ "append_dot_mydomain", "no", false },
	{ "biff", "no", true },
	{ "compatibility_level", "3.6", true },
	{ "compatibility_level", "3.9", false },
	{ "cyrus_sasl_config_path", "/etc/postfix/sasl", false },
	{ "html_directory", "/usr/share/doc/postfix/html", false },
	{ "inet_protocols", "all", true },
	{ "mailbox_command", "procmail -a \"$EXTENSION\"", false },
	{ "mailbox_size_limit", "0", true },
	{ "mynetworks", "127.0.0.0/8 [::ffff:127.0.0.0]/104 [::1]/128", true },
	{ "myorigin", "/etc/mailname", true },
	{ "myorigin", "$myhostname", false },
	{ "readme_directory", "no", false },
	{ "readme_directory", "/usr/share/doc/postfix", false },
	{ "smtp_tls_CApath", "/etc/ssl/certs", true },
	{ "smtp_tls_session_cache_database", "btree:${data_directory}/smtp_scache", true },
	{ "smtpd_banner", "$myhostname ESMTP $mail_name (Debian/GNU)", false },
	{ "smtpd_banner", "$myhostname ESMTP $mail_name (Debian)", false },
};

/* The first is of the release with which the host was installed. */
static const char *const installed_services[] = { "/etc/postfix/master.cf.proto", "/usr/share/postfix/master.cf.dist" };

/* Postfix separates the words of a list by commas and white space alike. */
const char *postfix_words(struct setup *s, const char *value, const char *without)
{
	char *rest = arena_str(&s->arena, bytes_of(value));
	const char *words = "";

	for (const char *word; (word = strsep(&rest, ", \t\n")) != NULL;) {
		if (word[0] != '\0' && strcasecmp(word, without) != 0)
			words = arena_printf(&s->arena, "%s%s%s", words, words[0] != '\0' ? " " : "", word);
	}
	return words;
}

bool postfix_values_equal(struct setup *s, const char *a, const char *b)
{
	return a != NULL && b != NULL && strcmp(postfix_words(s, a, ""), postfix_words(s, b, "")) == 0;
}

const char *postfix_listed_value(struct setup *s, const char *list, const char *name)
{
	const char *key = arena_printf(&s->arena, "\n%s =", name);
	const char *at = strstr(arena_printf(&s->arena, "\n%s", list), key);

	if (at == NULL)
		return NULL;
	at += strlen(key);
	return arena_str(&s->arena, bytes_trim(bytes_make(at, strcspn(at, "\n"))));
}

const char *postfix_service_name(struct setup *s, struct bytes line)
{
	struct bytes service = BYTES_NONE, type = BYTES_NONE;

	(void)words_next(&line, &service);
	(void)words_next(&line, &type);
	return arena_printf(&s->arena, "%.*s/%.*s", BYTES_FMT(service), BYTES_FMT(type));
}

/* The definition of the service NAME in the file PATH, on one line, or NULL. */
static const char *service_in_file(struct setup *s, const char *path, const char *name)
{
	const char *definition = NULL;
	struct bytes rest = BYTES_NONE;

	(void)setup_read(s, path, &rest, NULL);
	while (rest.n > 0) {
		const struct bytes line = bytes_cut(&rest, '\n'), content = bytes_trim(line);

		if (content.n == 0 || content.p[0] == '#')
			continue;
		if (definition != NULL && content.p == line.p)
			break;
		if (definition != NULL)
			definition = arena_printf(&s->arena, "%s %.*s", definition, BYTES_FMT(content));
		else if (content.p == line.p && strcmp(postfix_service_name(s, line), name) == 0)
			definition = arena_str(&s->arena, content);
	}
	return definition;
}

bool postfix_value_is_installers(struct setup *s, const char *name, const char *value)
{
	for (size_t i = 0; i < sizeof(installed_values) / sizeof(installed_values[0]); i++) {
		if (strcmp(installed_values[i].name, name) == 0 &&
		    postfix_values_equal(s, installed_values[i].value, value))
			return true;
	}
	if (strchr(name, '/') == NULL)
		return false;
	return postfix_values_equal(s, service_in_file(s, installed_services[0], name), value) ||
	       postfix_values_equal(s, service_in_file(s, installed_services[1], name), value);
}

const char *postfix_installers_value(struct setup *s, const char *name)
{
	if (strchr(name, '/') != NULL)
		return service_in_file(s, installed_services[1], name);
	for (size_t i = 0; i < sizeof(installed_values) / sizeof(installed_values[0]); i++) {
		if (installed_values[i].is_restored && strcmp(installed_values[i].name, name) == 0)
			return installed_values[i].value;
	}
	return NULL;
}
