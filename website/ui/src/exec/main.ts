import { mount } from 'svelte';
import '../lib/preferences.svelte'; // applies the theme
import '../styles/base.css';
import Exec from './Exec.svelte';

mount(Exec, { target: document.body });
