/* postfix_names.c - corrects the names that Postfix has for its host, and its aliases for root and the postmaster. */
#include "postfix_names.h"

#include <pwd.h>
#include <string.h>

#include "public_site.h"
#include "setup_mx.h"
#include "site_domain.h"
#include "words.h"

#define ALIAS_MAP_START "inline:{postmaster=postmaster@"

struct postfix_naming {
	struct setup *setup;
	const struct config *frontend;
	const char *domain;                                        /* the site's */
	const char *first_domain;                                  /* defaultdomain */
	const char *last_domain;                                   /* the site's during the last run on this host */
	const char *hostname, *origin, *destinations, *alias_maps; /* as Postfix has them */
	const char *new_hostname;                                  /* NULL: it stays */
	struct postfix_corrections *corrections;
};

static void correct_postfix_name(struct postfix_naming *n, const char *name, const char *present, const char *wanted)
{
	if (strcmp(present, wanted) != 0)
		n->corrections->at[n->corrections->count++] = (struct postfix_correction){ name, present, wanted };
}

static bool read_postfix_name(struct setup *s, const char *option, const char *name, const char **value_r,
                              struct fault *why)
{
	*value_r = setup_run(s, SETUP_ARGS("postconf", option, name), NULL, why);
	return *value_r != NULL;
}

static bool read_postfix_naming(struct postfix_naming *n, struct fault *why)
{
	if (!read_postfix_name(n->setup, "-xh", "myhostname", &n->hostname, why))
		return false;
	if (!read_postfix_name(n->setup, "-xh", "myorigin", &n->origin, why))
		return false;
	if (!read_postfix_name(n->setup, "-xh", "mydestination", &n->destinations, why))
		return false;
	return read_postfix_name(n->setup, "-h", "alias_maps", &n->alias_maps, why);
}

static bool has_site_moved(const struct postfix_naming *n)
{
	return config_is_set(n->frontend, "site_domain");
}

/* Setup appends its map, so the last one of that form is its own. */
static const char *find_last_domain(const struct postfix_naming *n)
{
	const char *domain = n->domain;

	if (!has_site_moved(n))
		return domain;
	for (const char *at = n->alias_maps; (at = strstr(at, ALIAS_MAP_START)) != NULL;) {
		at += strlen(ALIAS_MAP_START);
		domain = arena_str(&n->setup->arena, bytes_make(at, strcspn(at, ",}")));
	}
	return domain;
}

static bool is_left_behind(const struct postfix_naming *n, const char *name)
{
	if (!has_site_moved(n))
		return false;
	if (setup_name_is_in(name, n->first_domain, n->domain) || setup_name_is_in(name, n->last_domain, n->domain))
		return true;
	return words_have(config_words(n->frontend, "former_mx_hosts"), bytes_of(name));
}

static bool is_private_name(const char *name)
{
	const char *top = strrchr(name, '.');

	return top == NULL || words_have(BYTES_LIT(".localdomain .local .lan .internal .home"), bytes_of(top));
}

/* Other servers refuse mail from a host without a public name. */
static void correct_hostname(struct postfix_naming *n)
{
	const char *name = NULL;

	if (is_left_behind(n, n->hostname))
		name = public_site_mx_name(n->frontend);
	else if (is_private_name(n->hostname))
		name = config_string(n->frontend, "public_name");
	if (name == NULL || setup_is_address(name) || strcmp(name, n->hostname) == 0)
		return;
	n->new_hostname = name;
	correct_postfix_name(n, "myhostname", n->hostname, name);
}

static bool is_former_site_domain(const struct postfix_naming *n, const char *name)
{
	return strcasecmp(name, n->first_domain) == 0 || strcasecmp(name, n->last_domain) == 0;
}

/* The origin completes the senders of bounces and of local programs. Debian has it in /etc/mailname. */
static void correct_origin(struct postfix_naming *n)
{
	const char *origin = n->origin;
	struct bytes text;

	if (origin[0] == '/' && setup_read(n->setup, origin, &text, NULL))
		origin = arena_str(&n->setup->arena, bytes_trim(bytes_cut(&text, '\n')));
	if (!is_left_behind(n, origin))
		return;
	if (is_former_site_domain(n, origin))
		correct_postfix_name(n, "myorigin", n->origin, n->domain);
	else if (n->new_hostname != NULL || strcmp(origin, n->hostname) != 0)
		correct_postfix_name(n, "myorigin", n->origin, "$myhostname");
}

static bool is_mail_domain(const struct postfix_naming *n, const char *name)
{
	return strcasecmp(name, n->domain) == 0 || strcasecmp(name, n->first_domain) == 0;
}

/* Postfix itself must not deliver the mail of the site's domains. It must deliver that for the host's new name. */
static void correct_destinations(struct postfix_naming *n)
{
	struct arena *a = &n->setup->arena;
	char *rest = arena_str(a, bytes_of(n->destinations));
	const char *kept = "";
	bool differs = false;

	for (const char *word; (word = strsep(&rest, ", \t\n")) != NULL;) {
		if (is_mail_domain(n, word))
			differs = true;
		else if (word[0] != '\0')
			kept = arena_printf(a, "%s %s", kept, word);
	}
	if (n->new_hostname != NULL && is_mail_domain(n, n->new_hostname)) {
		differs = true; /* the present value may refer to $myhostname */
	} else if (n->new_hostname != NULL && has_site_moved(n)) {
		differs = true;
		if (!words_have(bytes_of(kept), bytes_of(n->new_hostname)))
			kept = arena_printf(a, "%s %s", kept, n->new_hostname);
	}
	if (differs)
		n->corrections->at[n->corrections->count++] =
			(struct postfix_correction){ "mydestination", n->destinations, kept + (kept[0] == ' ') };
}

static bool root_forwards_mail(struct setup *s)
{
	const struct passwd *root = getpwnam("root");

	return root != NULL && setup_exists(arena_printf(&s->arena, "%s/.forward", root->pw_dir));
}

static const char *postmaster_map(struct setup *s, const char *domain, bool has_root)
{
	const char *root = has_root ? arena_printf(&s->arena, ",root=postmaster@%s", domain) : "";

	return arena_printf(&s->arena, ALIAS_MAP_START "%s%s}", domain, root);
}

static const char *with_moved_map(const struct postfix_naming *n, const char *maps, bool has_root)
{
	const char *old = postmaster_map(n->setup, n->last_domain, has_root), *at = strstr(maps, old);

	if (at == NULL)
		return maps;
	return arena_printf(&n->setup->arena, "%.*s%s%s", (int)(at - maps), maps,
	                    postmaster_map(n->setup, n->domain, has_root), at + strlen(old));
}

/* The host's own mail for root and the postmaster would stay in /var/mail, where nobody reads it. The operator's maps
 * come first, and win. */
static void correct_aliases(struct postfix_naming *n)
{
	const char *map = postmaster_map(n->setup, n->domain, !root_forwards_mail(n->setup));
	const char *maps = with_moved_map(n, with_moved_map(n, n->alias_maps, true), false);

	if (strstr(maps, map) == NULL)
		maps = arena_printf(&n->setup->arena, "%s%s%s", maps, maps[0] != '\0' ? ", " : "", map);
	correct_postfix_name(n, "alias_maps", n->alias_maps, maps);
}

bool postfix_names_examine(struct setup *s, const struct config *frontend, struct postfix_corrections *corrections_r,
                           struct fault *why)
{
	struct postfix_naming n = { .setup = s,
		                    .frontend = frontend,
		                    .domain = site_domain_of(frontend),
		                    .first_domain = config_string(frontend, "defaultdomain"),
		                    .corrections = corrections_r };

	corrections_r->count = 0;
	if (!read_postfix_naming(&n, why))
		return false;
	n.last_domain = find_last_domain(&n);
	correct_hostname(&n);
	correct_origin(&n);
	correct_destinations(&n);
	correct_aliases(&n);
	return true;
}
