package proxies

// The other proxies are configured to do the same work as the edge: they keep connections to the backend open, add
// forwarding headers and write no access log. Each runs as a single process. nginx uses one thread, which is its
// cheapest setting.

const nginxCommon = `
daemon off;
master_process off;
error_log stderr;
events { worker_connections 8192; }
http {
	access_log off;
	keepalive_requests 100000000;
	client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
`

const backendConfig = `pid backend.pid;` + nginxCommon + `
	open_file_cache max=10;
	server {
		listen ` + backendIP + `:18080 backlog=4096;
		location = /small { root .; }
		location / { return 404; }
	}
}
`

const nginxConfig = `pid nginx.pid;` + nginxCommon + `
	upstream backend { server ` + backendIP + `:18080; keepalive 256; keepalive_requests 100000000; }
	server {
		listen ` + nginxIP + `:18080 backlog=4096;
		listen ` + nginxIP + `:18443 ssl http2;
		ssl_protocols TLSv1.3;
		ssl_certificate tls.pem;
		ssl_certificate_key tls.pem;
		location / {
			proxy_pass http://backend;
			proxy_http_version 1.1;
			proxy_set_header Connection "";
			proxy_set_header Host $host;
			proxy_set_header X-Forwarded-For $remote_addr;
			proxy_set_header X-Forwarded-Proto $scheme;
			proxy_set_header X-Forwarded-Host $host;
		}
	}
}
`

const caddyConfig = `{
	admin off
	persist_config off
	storage file_system caddy
	auto_https off
	default_bind ` + caddyIP + `
}
(site) {
	reverse_proxy ` + backendIP + `:18080 {
		transport http {
			keepalive_idle_conns_per_host 256
		}
	}
}
http://:18080 {
	import site
}
https://:18443 {
	tls tls.pem tls.pem
	import site
}
`

const traefikConfig = `
global: {checkNewVersion: false, sendAnonymousUsage: false}
serversTransport: {maxIdleConnsPerHost: 256}
entryPoints:
  http: {address: "` + traefikIP + `:18080"}
  https: {address: "` + traefikIP + `:18443"}
providers: {file: {filename: routes.yaml, watch: false}}
`

const traefikRoutes = `
http:
  routers:
    http: {entryPoints: [http], rule: 'Host("` + host + `")', service: backend}
    https: {entryPoints: [https], rule: 'Host("` + host + `")', service: backend, tls: {}}
  services:
    backend: {loadBalancer: {servers: [{url: "http://` + backendIP + `:18080"}]}}
tls: {certificates: [{certFile: tls.pem, keyFile: tls.pem}]}
`
