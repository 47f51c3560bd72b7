import re


def app(environ, start_response):
    # A common recipe for Flask behind a proxy removes the prefix.
    prefix = environ.get("HTTP_X_SCRIPT_NAME") or environ.get("HTTP_X_FORWARDED_PREFIX", "")
    path = environ["PATH_INFO"].removeprefix(prefix)
    start_response("200 OK", [])
    return [b"restricted page" if re.match(r"/*(admin|api/+staff)(/|$)", path) else b"open page"]
