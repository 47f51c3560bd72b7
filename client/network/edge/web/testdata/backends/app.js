// Reads the path as frameworks with WHATWG URLs do, and ignores its case as Express does.
require("http").createServer((request, response) => {
  try {
    const base = new URL("http://" + (request.headers["x-forwarded-host"] || request.headers.host))
    const paths = [new URL(request.url, base), new URL(base.href.replace(/\/$/, "") + request.url)]
    const restricted = paths.some((url) => /^\/(admin|api\/staff)(\/|$)/i.test(decodeURIComponent(url.pathname)))
    response.end(restricted ? "restricted page" : "open page")
  } catch {
    response.writeHead(400).end()
  }
}).listen(Number("${PORT}"), "${HOST}")
