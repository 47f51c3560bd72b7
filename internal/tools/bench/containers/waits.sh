
# The steps of the scenario "waits". They run on machine 1, which is the server and stands for the user's computer too.
# Cube's tasks run on machine 2, and Docker's on machine 3. $NAME is the job, and $SIZE the size of the input.

on() { n=$1; shift; docker -H "unix://$HOME/docker$n.sock" "$@"; }
plain_restic() { RESTIC_PASSWORD=bench restic --quiet --repo "$HOME/$NAME.repo" "$@"; }

set_up() {
	for n in 1 2 3; do on $n load -qi image >&2; on $n tag "$1" base; done
	mkdir store
	printf 'backup { to = "%s/store" }' "$PWD" >cluster.hcl
	"$PROGRAM" settings apply cluster.hcl >&2
	"$PROGRAM" node eligibility -disable n1 >&2
	"$PROGRAM" node eligibility -disable n3 >&2
}

# task_file SETTINGS... prints a task that counts as healthy once it runs.
task_file() {
	printf '%s\n' "task \"$NAME\" {" 'kill_timeout = "1s"' 'update { min_healthy_time = "0s" }' "$@" '}'
}

# fill DIRECTORY COUNT BYTES writes files that compress to about half, a hundred in each directory.
fill() {
	python3 - "$@" <<-'END'
		import os, sys
		for i in range(int(sys.argv[2])):
		    os.makedirs(f"{sys.argv[1]}/{i // 100}", exist_ok=True)
		    open(f"{sys.argv[1]}/{i // 100}/{i}", "w").write(os.urandom(int(sys.argv[3]) // 2).hex())
	END
}

make_project() {
	printf '%s\n' 'FROM base' 'COPY vendor /vendor' 'COPY app /app' 'CMD ["sleep", "infinity"]' >$NAME/Dockerfile
	task_file 'build {}' >$NAME/cube.hcl
	change_line
}
change_line() {
	date +%N >$NAME/app
	cp -al $NAME/. $NAME.plain 2>&- || cp $NAME/app $NAME.plain/app
}
make_image() { fill $NAME/vendor $SIZE 1000000; make_project; }
make_context() { fill $NAME/vendor $SIZE 4000; make_project; }

cube_deploy() { (cd $NAME; "$PROGRAM" run); }
docker_deploy() {
	docker build -qt $NAME --label plain $NAME.plain
	docker save $NAME | on 3 load
	on 3 run -d $NAME
}
docker_build_and_run() {
	docker build -qt $NAME --label plain $NAME.plain
	docker run -d $NAME
}

volume_path() { on 2 inspect -f '{{range .Mounts}}{{if eq .Destination "/data"}}{{.Source}}{{end}}{{end}}' $(on 2 ps -qlf name=$NAME); }
make_files() {
	task_file 'image = "base"' 'args = ["sleep", "infinity"]' \
		'volume "data" {' 'destination = "/data"' 'backup { every = "24h" }' '}' | "$PROGRAM" run -
	volume_path >$NAME.path
	add_file
	cube_backup # Until it has one, a volume gets backups by itself.
	fill "$(cat $NAME.path)" $SIZE 4000
	plain_restic init
}
add_file() { date >"$(cat $NAME.path)/new"; }

cube_backup() { "$PROGRAM" volume backup now data_$NAME; }
restic_backup() { (cd "$(cat $NAME.path)"; plain_restic backup .); }
cube_download() { "$PROGRAM" volume backup get data_$NAME latest | wc -c; }
restic_download() { plain_restic dump latest / | wc -c; }
cube_restore() { "$PROGRAM" volume restore -no-undo -accept-loss data_$NAME data_$NAME latest; }
restic_restore() { plain_restic restore --target $NAME.restored latest; sync; }
cube_move() {
	"$PROGRAM" node eligibility -enable n3
	"$PROGRAM" volume move -to n3 data_$NAME
	"$PROGRAM" node eligibility -disable n3
}
rsync_move() { rsync -aHAXS $NAME.restored/ $NAME.moved; sync; rm -r $NAME.restored; }

make_logs() {
	python3 - $SIZE >$NAME.log <<-'END'
		import random, sys
		for i in range(int(sys.argv[1])):
		    outcome = "upstream Timeout" if i % 9973 == 0 else "ok"
		    print(f'10.0.{i % 251}.{i % 241} "GET /orders/order-{i} HTTP/1.1" 200 {random.randrange(9999)}',
		        f'"Mozilla/5.0 (X11; Linux x86_64)" request={random.getrandbits(64):016x} {outcome}')
	END
	task_file 'image = "base"' 'args = ["sleep", "infinity"]' 'config { log_max_files = 100 }' |
		"$PROGRAM" run -
	head -n -50000 $NAME.log | print_in_task
	"$PROGRAM" task restart $NAME
	until [ $(on 2 ps -aqf name=$NAME | wc -l) = 1 ]; do sleep 1; done # The node has then stored the lines.
	tail -n 50000 $NAME.log | print_in_task # about half of what Docker holds by default
	sleep 5
}
print_in_task() { on 2 exec -i $(on 2 ps -qlf name=$NAME) sh -c 'cat >/proc/1/fd/1'; }
plain_grep() { grep -E "$@" $NAME.log >$NAME.found; }
cube_grep() { [ $("$PROGRAM" logs -since 7d -grep "$1" $NAME | wc -l) = $(wc -l <$NAME.found) ]; }
