/* site_smarthost.c - a provider's server that takes all outgoing mail, for hosts that may not use port 25 or whose
 * address has a poor reputation. Postfix sends it the login only over verified TLS. */
#include <errno.h>
#include <glob.h>
#include <string.h>
#include <unistd.h>

#include "chars.h"
#include "file.h"
#include "net_address.h"
#include "site_programs.h"
#include "site_setup.h"

#define SMARTHOST_LOGIN_MAX 1000

bool site_smarthost_set(struct setup *s, const char *value, struct fault *why)
{
	const char *address = strchr(value, ':') != NULL ? value : arena_printf(&s->arena, "%s:587", value);
	char host[NET_HOST_MAX];
	unsigned port;

	if (strcmp(value, "none") == 0) {
		s->smarthost = NULL;
		s->spf_includes.count = 0;
		return true;
	}
	if (!net_address_split(address, host, &port, NULL) || port == 0 || !setup_is_name(host))
		return fault_set(why, FAULT_CLIENT,
		                 "give the name in the smarthost's certificate, as HOST or HOST:PORT");
	s->smarthost = arena_printf(&s->arena, "[%s]:%u", host, port);
	return true;
}

static const char *smarthost_login_path(struct setup *s)
{
	return arena_printf(&s->arena, "%s/private/" SITE_SMARTHOST_FILE, s->dir);
}

static bool is_login_line(struct bytes line)
{
	return line.n <= SMARTHOST_LOGIN_MAX && !chars_have_c0_control(line) && bytes_find(line, ':') > 0 &&
	       bytes_find(line, ':') + 1 < line.n;
}

/* The stored line begins with the smarthost, as Postfix's table does. The login of one smarthost is therefore never
 * sent to another. */
bool site_smarthost_write(struct setup *s, const char *path, struct fault *why)
{
	struct bytes text;

	if (s->smarthost == NULL && path != NULL)
		return fault_set(why, FAULT_CLIENT, "--smarthost-login needs a smarthost; add --smarthost HOST");
	if (s->smarthost == NULL)
		return unlink(smarthost_login_path(s)) == 0 || errno == ENOENT ||
		       fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot remove", smarthost_login_path(s));
	if (path == NULL)
		return !setup_read(s, smarthost_login_path(s), &text, NULL) ||
		       bytes_starts(text, bytes_of(arena_printf(&s->arena, "%s ", s->smarthost))) ||
		       fault_set(
			       why, FAULT_CLIENT,
			       "the stored login is for another smarthost; add --smarthost-login, or first run with --smarthost none");
	if (!setup_read(s, path, &text, why))
		return false;
	if (bytes_starts(text, BYTES_LIT("\xef\xbb\xbf")))
		text = bytes_from(text, strlen("\xef\xbb\xbf"));
	if (!is_login_line(bytes_trim(text)))
		return fault_set(why, FAULT_CLIENT, "%s must have one line NAME:PASSWORD, of at most %d bytes", path,
		                 SMARTHOST_LOGIN_MAX);
	return file_replace(smarthost_login_path(s),
	                    bytes_of(arena_printf(&s->arena, "%s %.*s\n", s->smarthost, BYTES_FMT(bytes_trim(text)))),
	                    0600, why);
}

const char *site_smarthost_add(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	struct bytes login = BYTES_NONE;
	const char *settings;

	if (s->smarthost == NULL) /* an empty file erases an earlier login from the host */
		return !setup_exists(arena_printf(&s->arena, "%s/" SITE_SMARTHOST_FILE, f->path)) ||
		                       setup_folder_add(f, SITE_SMARTHOST_FILE, BYTES_LIT(""), why)
		               ? ""
		               : NULL;
	if ((setup_exists(smarthost_login_path(s)) && !setup_read(s, smarthost_login_path(s), &login, why)) ||
	    !setup_folder_add(f, SITE_SMARTHOST_FILE, login, why) ||
	    (settings = setup_template(s, "postfix-smarthost.settings", host, why)) == NULL)
		return NULL;
	return arena_printf(&s->arena, "%srelayhost = %s\n%s", settings, s->smarthost,
	                    bytes_ends(bytes_of(s->smarthost), BYTES_LIT(":465")) ? "smtp_tls_wrappermode = yes\n"
	                                                                          : "");
}

static bool has_sasl_modules(void)
{
	glob_t found = { 0 };
	const bool has_modules = glob("/usr/lib*{,/*}/sasl2/libplain.so*", GLOB_BRACE, NULL, &found) == 0;

	globfree(&found);
	return has_modules;
}

bool site_smarthost_check(const struct setup_folder *f, struct fault *why)
{
	const struct setup_file *login = setup_folder_find(f, SITE_SMARTHOST_FILE);

	return login == NULL || login->content.n == 0 || has_sasl_modules() ||
	       fault_set(why, FAULT_OPERATOR,
	                 "Postfix cannot log in at the smarthost; run `apt-get install libsasl2-modules`, and repeat "
	                 "this command");
}
