package proxies

// The other proxies are configured to do the same work as the edge: they keep connections to the backend open, add
// forwarding headers and write no access log. Each runs as a single process. nginx and HAProxy use one thread, which is
// their cheapest setting.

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
	sendfile on;
	tcp_nopush on;
	open_file_cache max=10;
	server {
		listen ` + backendIP + `:18080 backlog=4096;
		location = /small { root .; sendfile off; }
		location = /large { root .; }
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

const haproxyConfig = `
global
	nbthread 1
	maxconn 4000
defaults
	timeout connect 5s
	timeout client 60s
	timeout server 60s
listen web
	mode http
	bind ` + haproxyIP + `:18080
	bind ` + haproxyIP + `:18443 ssl crt tls.pem alpn h2,http/1.1
	option forwardfor
	http-reuse always
	server backend ` + backendIP + `:18080
listen stream
	mode tcp
	bind ` + haproxyIP + `:18000
	server backend ` + backendIP + `:18080
`

const coreDNSConfig = `
.:18053 {
	bind ` + coreDNSIP + `
	hosts /dev/null {
		10.83.0.2 ` + serviceDomain + `
	}
}
`
