import{Ct as e,Mt as f,Qt as n,Xt as d,Zt as i,ht as a,o,pt as c,s,x as l}from"./SignIn.js";import{o as u}from"./index.js";import{r,t}from"./Editor.js";var p=`variable "image" {
  default = "nginx:1.29"
}

task "hello" {
  image = var.image
  count = 1

  # The program listens on port 80 in its container.
  port "http" {
    to = 80
  }

  resources {
    cpu    = 0.1 # cores
    memory = 64  # MiB
  }
}
`,m=a(`<p>Edit the example or paste your own <a href="/docs/task-file">task file</a>. Nothing changes until you run it.</p>`);function h(a,h){n(h,!0);let g=new r(``,{source:p,fileName:`hello.hcl`,values:{},index:0},``),_=!1;f(()=>{!_&&o.caller&&(_=!0,!g.namespace&&s(`run`,`default:`)&&(g.namespace=Object.keys(o.caller.Capabilities??{}).find(e=>!s(`run`,`${e}:`))??``))});let v=d(()=>g.namespace&&`-namespace ${l(g.namespace)} `);{let f=e=>{var f=m();c(e,f)},n=d(()=>e(v)),i=d(()=>l(g.fileName));u(a,{title:`Run a task`,get command(){return`cube task run ${e(n)??``}${e(i)??``}`},subtitle:f,children:(e,f)=>{t(e,{get draft(){return g}})},$$slots:{subtitle:!0,default:!0}})}i()}export{h as default};