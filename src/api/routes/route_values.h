/* route_values.h - inputs, checks and pages that the routes for users, domains, aliases, groups and folders share. A
 * function that returns false or NULL has called api_fail(), unless its comment says otherwise. */
#ifndef ROOST_API_ROUTE_VALUES_H
#define ROOST_API_ROUTE_VALUES_H

#include "api.h"

#define SIZE_TYPE "integer|string|null"
#define SIZE_HELP "It is a number of bytes, which is rounded up to a KiB, or a size such as \"2G\""

/* clang-format off */
#define INPUT_DOMAIN_FILTER { "domain", .help = "List only this domain.", .resolve = api_domain }
/* clang-format on */

/* These cannot fail. */

/* The caller on a route of API_USER, and otherwise the input `user`. */
const char *route_user(const struct api_call *call);
bool route_has(const struct api_call *call, const char *input);
bool route_is_true(const struct api_call *call, const char *input);
/* A formatted text that lives as long as CALL. */
const char *route_format(struct api_call *call, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* TEXT, or null if it is empty. */
json_t *route_text_or_null(struct bytes text);
/* A command's figure in KiB as bytes, or null if it is not a number. */
json_t *route_bytes_of_kb(const json_t *kb);
/* Append "OPTION=VALUE" to OPTIONS, unless VALUE is NULL. */
void route_add_option(json_t *options, const char *option, const char *value);
/* Release a command's RESULT, and return whether there was one. */
bool route_succeeded(json_t *result);
/* Whether the user, address, group or folder NAME is in DOMAIN, which is normalized. NULL stands for all domains. */
bool route_is_in_domain(const struct api_call *call, struct bytes name, const char *domain);
/* The domain to which a list is limited: the caller's, or else the input `domain`. NULL: none. */
const char *route_listed_domain(const struct api_call *call);

/* Fail with STATUS and the text of WHY. */
void *route_refuse(struct api_call *call, unsigned status, const struct fault *why);
/* If the last command refused its input, answer with STATUS instead of 422. Returns NULL. */
void *route_refused_as(struct api_call *call, unsigned status);
/* Answer 503 for something that was changed, but cannot be read back. */
void *route_fail_stale(struct api_call *call);
/* Refuse NAME if it is outside the domain of a domain's administrator. */
bool route_check_domain(struct api_call *call, const char *name);
/* Refuse a token that lacks one of SCOPES, which are separated by spaces, for writing. WHAT needs them. */
bool route_check_scopes(struct api_call *call, const char *scopes, const char *what);
/* The same for all that a domain's administrator can do, because WHAT gives somebody that role. */
bool route_check_admin_scopes(struct api_call *call, const char *what);
/* Set *TEXT_R to the size VALUE as the commands take it: "none" for null, and NULL if VALUE is. It needs the scope for
 * quotas. */
bool route_size(struct api_call *call, const json_t *value, const char **text_r);

/* The item for the record NAME. */
typedef json_t *route_item_fn(struct api_call *call, const char *name);
/* The requested page of the records of KIND that are in route_listed_domain(). Only their keys are searched. */
json_t *route_page_of_records(struct api_call *call, const char *kind, route_item_fn *describe);

#endif
