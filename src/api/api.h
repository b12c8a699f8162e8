/* api.h - describes a route of the REST API. Routing, the checks of input and rights, the audit log and openapi.json
 * all use this description.
 *
 * Each request runs in a process of its own, so a handler may block. It does its work with the commands of `roost`.
 *
 * To add a route, give it a row in the table of its subject in routes/. A new table is listed in api_routes.c.
 *
 * Types are written in this notation:
 *
 *   string  integer  number  boolean  null  any       time (a string, as in RFC 3339)
 *   'read'                                            exactly this string
 *   A|B                                               one of them
 *   [A]                                               an array
 *   {name:A other?:B}                                 an object; a member with "?" may be missing
 *   {*:A}                                             an object with any names */
#ifndef ROOST_API_H
#define ROOST_API_H

#include <jansson.h>

#include "api_message.h"
#include "api_token.h"
#include "config.h"
#include "registry_txn.h"

/* The least that a caller must be. */
enum api_role {
	API_CLUSTER_ADMIN,
	API_DOMAIN_ADMIN,  /* or the cluster's administrator */
	API_USER,          /* any user, for their own account. Only these routes are served at the users' ports */
	API_AUTHENTICATED, /* at all ports */
	API_ANYBODY,
};

struct api_caller {
	const char *name; /* for API_USER, the account to work on */
	enum api_role role;
	const char *domain; /* normalized; the caller may see nothing else. NULL unless ROLE is API_DOMAIN_ADMIN */
	const char *token;  /* the id of the token that was sent, or NULL */
	const char *scopes; /* of that token, separated by spaces */
	const char *address;
	bool has_password; /* this request carried the caller's password, or a session's confirmation */
};

struct api_call {
	const struct api_route *route;
	struct api_caller caller;
	const struct config *config;   /* the frontend's */
	struct registry_txn *registry; /* reads the frontend's copy; api_run() renews it */
	/* The inputs that were given in the path, the query and the body. They have their declared types. */
	json_t *input;
	bool is_retry;            /* an earlier attempt with this Idempotency-Key may have done a part of the work */
	bool has_awaited_servers; /* they may know of changes that the directory has lost */
	const char *warning;      /* NULL, or a literal that says why the result of a GET may be out of date */
	const char *caution;      /* NULL, or a literal that warns about the effect of a change */
	unsigned error_status;    /* 0, or the status of api_fail() */
	struct fault error;
};

/* Checks a name, and returns the spelling to use, which lives as long as CALL. Returns NULL after api_fail(). It must
 * refuse whatever lies outside the caller's domain. api_names.h has the common ones. */
typedef const char *api_resolve_fn(struct api_call *call, const char *text);

enum api_input_flag {
	API_REQUIRED = 1 << 0,
	API_SECRET = 1 << 1,       /* it is left out of the audit log, except for the names in a list of objects */
	API_CLUSTER_ONLY = 1 << 2, /* a domain's administrator may not send it */
	API_LONG_TEXT = 1 << 3,    /* it may have line breaks, and be longer than 1024 bytes */
	API_CONFIRMED = 1 << 4,    /* a session needs a confirmation to send it, unless it is false or an empty list */
};

#define API_OPERAND "operand"
#define API_STDIN "stdin"

/* An input is part of the path if the path has {NAME}. Otherwise it is in the query for GET and DELETE, and in the JSON
 * body for other methods. Unknown inputs are refused. Strings are valid UTF-8 without NUL. */
struct api_input {
	const char *name;
	const char *type; /* NULL: "string" */
	const char *help; /* one sentence */
	unsigned flags;
	api_resolve_fn *resolve; /* optional; it is applied to a string, or to each string of an array */
	/* How api_run_route() passes it to the command: an option such as "--quota", API_OPERAND or API_STDIN. True
	 * becomes a flag, an array repeats the option, and false and null are left out. NULL: it is not passed. */
	const char *as;
	unsigned max; /* if not 0, the input is an integer from 1 to MAX */
};

struct api_route {
	const char *method;
	const char *path;        /* below /api/v1, such as "/users/{user}". {NAME} is one percent-encoded segment */
	const char *id;          /* the operationId, such as "createUser" */
	const char *summary;     /* one imperative phrase, without a period */
	const char *description; /* optional */
	/* One of API_SCOPES. A token needs "SCOPE:read" for GET, and "SCOPE:write" for any method. "" admits
	 * every token, and NULL none. */
	const char *scope;
	enum api_role role;
	const struct api_input *inputs; /* API_INPUTS(...), or NULL */

	/* The type of the response, an object. Members that it does not name are dropped. NULL: there is no body. */
	const char *result;
	/* If set, the response is a page, {items:[RESULT] next:string|null}, and the route also takes the inputs
	 * `limit`, `after` and `q`. The handler returns an array of all items, which is then searched, sorted by this
	 * member and cut. A handler may also return the page instead. Several members are separated by spaces.
	 */
	const char *page_key;
	const char *page_members; /* further members of a page that the handler returns, or NULL */
	unsigned status;          /* of a success; 0: 200, or 204 without RESULT */
	bool is_job;         /* the response is 202 with a job, which gets the commands' output and later the result */
	bool needs_password; /* a token, or a session without a confirmation, is not enough */
	bool is_unaudited;   /* it changes nothing in the cluster, although its method is not GET */
	bool has_secret_result; /* the result is not stored for a retry */

	/* Media types. With UPLOAD the request's body is a file, which commands get as standard input; the path must
	 * end with API_UPLOAD_SUFFIX. With DOWNLOAD the response's body is the output of the last command. */
	const char *upload, *download;

	/* The command, with any fixed options, such as "user move --check". */
	const char *command;
	const char *list; /* with PAGE_KEY: the member of the command's result that has the items */
	/* Returns the result, or NULL after api_fail(). NULL: api_run_route(). */
	json_t *(*handle)(struct api_call *call);
};

/* clang-format off */
#define API_INPUTS(...) (const struct api_input[]){ __VA_ARGS__, { 0 } }
/* clang-format on */

/* Record the problem with which the request is answered. Returns NULL. */
void *api_fail(struct api_call *call, unsigned status, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* The same for a fault. FAULT_CLIENT is 422, FAULT_LIMIT 409, FAULT_TRANSIENT 503, and all others 500. */
void *api_fail_with(struct api_call *call, const struct fault *why);

/* Refuse the request with DETAIL, because it lacks the caller's credentials. A page then asks for them. Returns NULL.
 */
void *api_fail_unconfirmed(struct api_call *call, const char *detail);

/* The input NAME, or NULL if it was not given or is not a string. */
const char *api_text(const struct api_call *call, const char *name);
/* The number of items that a page should have. */
size_t api_page_limit(const struct api_call *call);

/* These functions run a command as the administrator, with --json if it has that option. They return its JSON object,
 * or else { "output": [line...] }, which the caller owns. After a failure they call api_fail_with() and return NULL; a
 * handler that tolerates the failure resets ERROR_STATUS. */

/* COMMAND has the words of the name and fixed options. OPTIONS and OPERANDS are arrays of strings, which this function
 * releases; an option with a value is written "--name=value". They and STDIN_TEXT may be NULL. */
json_t *api_run_with(struct api_call *call, const char *command, json_t *options, json_t *operands,
                     const char *stdin_text);
/* The operands end with NULL. */
json_t *api_run(struct api_call *call, const char *command, ...) __attribute__((sentinel));
/* Run the route's COMMAND with the inputs that have AS, in the order of the table. With LIST, return that member. */
json_t *api_run_route(struct api_call *call);
/* The JSON that the last command printed although it failed, or NULL. It is borrowed. */
const json_t *api_failed_output(const struct api_call *call);

/* Returns the requested page of the route's `list`, which its command cuts (page_options.h). OPTIONS is given. The
 * pages follow the command's order, and each is sorted by `page_key`. */
json_t *api_run_page(struct api_call *call, json_t *options);
/* False: the request needs the complete list, as a search does. */
bool api_can_run_page(const struct api_call *call);

#endif
